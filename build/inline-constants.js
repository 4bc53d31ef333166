/** The protocol's tables of numbers. */
const TABLES = [
  'AddWatchMode',
  'CreateMode',
  'ErrorCode',
  'EventType',
  'KeeperState',
  'OpCode',
  'Permission',
  'SpecialXid',
  'WatcherType',
];

/**
 * A rolldown plugin that replaces `OpCode.create`, `Number.POSITIVE_INFINITY` and the like with their numbers, in the code
 * that users bundle. Their minifiers can't shorten the names of properties.
 * @param protocol the exports of the protocol package
 */
export const inlineConstants = (protocol) => ({
  name: 'inline-constants',
  transform: {
    filter: { id: /[\\/](protocol|client|recipes)[\\/]src[\\/]/ },
    handler(code) {
      const pieces = [];
      let copied = 0;
      const visit = (node) => {
        if (node?.type === 'MemberExpression' && !node.computed && TABLES.includes(node.object.name)) {
          pieces.push(code.slice(copied, node.start), `(${protocol[node.object.name][node.property.name]})`);
          copied = node.end;
        } else if (node?.object?.name === 'Number' && node.property.name?.endsWith('_INFINITY')) {
          pieces.push(code.slice(copied, node.start), `(${Number[node.property.name]})`);
          copied = node.end;
        } else if (typeof node === 'object' && node !== null) Object.values(node).forEach(visit);
      };
      visit(this.parse(code));
      return pieces.join('') + code.slice(copied);
    },
  },
});
