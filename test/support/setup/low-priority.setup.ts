/** Tests in simulated time leave the processor to tests with real servers, whose sessions can expire. */
import { getPriority, setPriority } from 'node:os';

setPriority(Math.max(getPriority(), 5));
