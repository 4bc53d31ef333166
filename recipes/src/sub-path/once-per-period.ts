export { oncePerPeriod } from '../schedule/once-per-period.ts';
