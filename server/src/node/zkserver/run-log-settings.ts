import { TextRunLog } from '../run-log.ts';
import { standardError } from '../run-log-output.ts';

/** The run log on the standard error output, as ZOO_LOG_FORMAT and ZOO_LOG_LEVEL say. A wrong value only warns. */
export function runLogOfEnvironment(myid: number | undefined): TextRunLog {
  const warnings: string[] = [];
  const choose = <Value extends string>(variable: string, values: readonly Value[], usual: Value): Value => {
    const text = process.env[variable]?.trim().toLowerCase() || usual;
    const value = values.find((each) => each === text);
    if (value === undefined) warnings.push(`${variable}: "${text}" is neither ${values.join(' nor ')}`);
    return value ?? usual;
  };
  const runLog = new TextRunLog({
    myid,
    output: standardError(),
    format: choose('ZOO_LOG_FORMAT', ['text', 'json'], 'text'),
    level: choose('ZOO_LOG_LEVEL', ['error', 'warn', 'info', 'debug'], 'info'),
  });
  for (const warning of warnings) runLog.warn(warning);
  return runLog;
}
