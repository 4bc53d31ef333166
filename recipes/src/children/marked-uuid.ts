/**
 * One bit in a znode's name that other clients overlook: its UUID has version 8, which RFC 9562
 * leaves to applications.
 */

/** Where the version stands in a UUID. */
const VERSION_AT = 14;

export const toMarkedUuid = (uuid: string): string => `${uuid.slice(0, VERSION_AT)}8${uuid.slice(VERSION_AT + 1)}`;

/** @param at where the UUID begins in the text */
export const hasMarkedUuid = (text: string, at = 0): boolean => text.startsWith('-8', at + VERSION_AT - 1);
