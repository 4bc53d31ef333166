/** Property tests draw new cases in each run. With `PROPERTY_SEED` they draw the same ones, so the gate gives one commit one verdict. */
import * as fc from 'fast-check';

if (process.env.PROPERTY_SEED !== undefined) fc.configureGlobal({ seed: Number(process.env.PROPERTY_SEED) });
