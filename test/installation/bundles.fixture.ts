/** Texts that outlast minifying: of the host's starter, of its thread, and of the server's storage. */
export const PARTS_OF_SERVER = ['other machines may share it', 'the host of a folder has no peers', 'txnlog-synced'];

export const partsOfServerIn = (bundle: string): string[] => PARTS_OF_SERVER.filter((text) => bundle.includes(text));
