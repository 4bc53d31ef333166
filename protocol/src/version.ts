/** The version of the package. `npm run release` writes it. */
export const OWN_VERSION: string = '0.7.0';
