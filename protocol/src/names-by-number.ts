/** Turns a table of the wire's numbers round, to name them in messages. */
export const namesByNumber = <Name extends string>(table: Readonly<Record<Name, number>>): ReadonlyMap<number, Name> =>
  // `Object.entries` forgets the type of the keys.
  new Map(Object.entries<number>(table).map(([name, number]) => [number, name as Name]));
