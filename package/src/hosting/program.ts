/**
 * The build puts `thread.ts` here, joined with the server, as text. So no bundler leaves it behind, and no deployment
 * replaces it under a process that takes over later.
 */
export const PROGRAM: string = 'throw new Error("this build of curator-ts lacks its server")';
