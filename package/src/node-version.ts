/** Each entry point imports this file first: an older Node gets a message instead of a failure somewhere inside. */
const [major] = process.versions.node.split('.');
if (Number(major) < 26) throw new Error(`curator-ts needs Node 26 or later; this is Node ${process.versions.node}`);
