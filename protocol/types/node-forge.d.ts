/** The three files of node-forge that we use. Its main file requires `crypto`, which esbuild can't bundle into an ES module. */

declare module 'node-forge/lib/asn1.js' {
  /** node-forge keeps bytes in Latin-1 strings. */
  export interface Asn1 {
    readonly type: number;
    readonly value: string | Asn1[];
  }
  const asn1: {
    fromDer(bytes: string, options: { decodeBitStrings: boolean; parseAllBytes: boolean }): Asn1;
    toDer(value: Asn1): { getBytes(): string };
    derToOid(bytes: string): string;
    oidToDer(oid: string): { getBytes(): string };
  };
  export default asn1;
}

declare module 'node-forge/lib/rc2.js' {
  const rc2: {
    createDecryptionCipher(
      key: string,
      bits: number,
    ): { start(iv: string): void; update(input: object): void; finish(): boolean; output: { getBytes(): string } };
  };
  export default rc2;
}

declare module 'node-forge/lib/util.js' {
  const util: { createBuffer(bytes: string): object };
  export default util;
}
