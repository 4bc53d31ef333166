/**
 * The version stands in the root's `package.json`. npm, Helm and the commands need copies, which `release.js` writes and
 * a test compares.
 */
import { read } from './files.js';

/** In the manifest or the lock file. */
const OF_THE_PACKAGE = /(?<="curator-ts",\s+"version": ")\d[^"]*/g;

const PLACES = [
  ['package.json', OF_THE_PACKAGE],
  ['package-lock.json', OF_THE_PACKAGE],
  ['deploy/chart/Chart.yaml', /(?<=^(?:version|appVersion): ).*/gm],
  ['protocol/src/version.ts', /(?<= = ')[^']*/g],
];

/** @returns the path of each file that holds the version, and its text with this one */
export const filesWithVersion = (version) => PLACES.map(([path, place]) => [path, read(path).replace(place, version)]);
