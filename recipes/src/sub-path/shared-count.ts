export { SharedCount, type SharedCountEvents } from '../value/shared-count.ts';
