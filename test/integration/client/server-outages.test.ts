// @module-tag long
import { describeServerOutages } from '../../support/client/server-outages.fixture.ts';
import { ZkServerProcess } from '../../support/process/zkserver-process.fixture.ts';

describeServerOutages('our server, as its clients see it,', () => ZkServerProcess.start());
