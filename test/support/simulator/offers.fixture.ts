/** SIM_OFFERS=on or off decides for all simulated servers of the recipes whether they make offers. */
const { SIM_OFFERS } = process.env;
if (SIM_OFFERS !== undefined && SIM_OFFERS !== 'on' && SIM_OFFERS !== 'off')
  throw new Error(`SIM_OFFERS is ${SIM_OFFERS}, not on or off`);

/** `changing`: each start of a server changes it, as in an upgrade that is rolled out and back. */
export type Offers = 'on' | 'off' | 'changing';

export const FORCED_OFFERS: 'on' | 'off' | undefined = SIM_OFFERS;

/** Lines for zoo.cfg. */
export const settingsForOffers = (hasOffers = FORCED_OFFERS !== 'off'): string[] =>
  hasOffers ? [] : ['offersBytesMax=0'];
