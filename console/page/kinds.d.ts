/** `package/console-page.js` makes this module from the files in `kind/`. */
declare module 'page:kinds' {
  export function lookOf(kind: string): import('./look.ts').Look;
}
