export { oncePerPeriod } from '../../election/once-per-period.ts';
