/** A reader's application around the manual's line that mounts the console in Express. */
export const consoleApp = (line: string): string => `
import { closeOnSignals, connect } from 'curator-ts';
import { consoleHandler } from 'curator-ts/console';
import express from 'express';

const client = await connect(process.env.CONNECT ?? '');
const isAdmin = ({ headers }) => headers.cookie === 'role=admin';
const app = express();
${line}
app.listen(Number(process.env.PORT), process.env.HOST);
closeOnSignals(client);`;
