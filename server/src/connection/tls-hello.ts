/** Whether a connection starts with a TLS handshake record. As a frame length or a server id, these bytes would be absurd. */
export const startsTlsHandshake = (bytes: Uint8Array | undefined): boolean => bytes?.[0] === 0x16 && bytes[1] === 0x03;
