/** Each entry point imports this file first: an older Node gets a message instead of a failure somewhere inside. */
const [major] = process.versions.node.split('.');
if (Number(major) < 20) throw new Error(`curator-ts needs Node 20 or later; this is Node ${process.versions.node}`);
