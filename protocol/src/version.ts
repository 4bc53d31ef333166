/** The version of all our packages. `npm run release` writes it. */
export const OWN_VERSION: string = '0.6.0';
