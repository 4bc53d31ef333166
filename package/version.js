/**
 * The version stands in the root's `package.json`. npm, Helm and the commands need copies, which `release.js` writes and
 * a test compares.
 */
import { read } from './files.js';
import { SEPARATE_PACKAGES } from './manifests.js';

/** In a manifest or the lock file: the version of one of our packages, or a dependency on one. */
const OF_OUR_PACKAGES = /(?<="(?:(?:curator|zookeeper-\w+)-ts",\s+"version|zookeeper-\w+-ts)": ")\d[^"]*/g;

const PLACES = [
  ['package.json', OF_OUR_PACKAGES],
  ['package-lock.json', OF_OUR_PACKAGES],
  ...SEPARATE_PACKAGES.map((folder) => [`${folder}/package.json`, OF_OUR_PACKAGES]),
  ['deploy/chart/Chart.yaml', /(?<=^(?:version|appVersion): ).*/gm],
  ['protocol/src/version.ts', /(?<= = ')[^']*/g],
];

/** @returns the path of each file that holds the version, and its text with this one */
export const filesWithVersion = (version) => PLACES.map(([path, place]) => [path, read(path).replace(place, version)]);
