/** Runs in a network namespace, opens connections there, and hands them to the test. It ends with the test's process. */
import { connect } from 'node:net';

process.on('disconnect', () => process.exit());
process.on('message', ({ id, host, port }) => {
  const socket = connect({ host, port }, () => process.send({ id }, socket));
  socket.on('error', ({ message }) => process.send({ id, error: message }));
});
process.send({});
