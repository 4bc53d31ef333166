import { Test } from '@nestjs/testing';
import { CURATOR_OPTIONS } from 'curator-ts/nestjs';
import { TestingClock, TestingServer } from 'curator-ts/testing';
import { AppModule } from '../src/app.module';
import { type Mail, Smtp } from '../src/smtp';

const HOUR = 3_600_000;

test('the invoice goes out at night, and its reminder three days later', async () => {
  const clock = new TestingClock({ now: new Date('2027-03-01T12:00Z') });
  await using server = await TestingServer.start({ clock });
  const sent: string[] = [];
  const app = await Test.createTestingModule({ imports: [AppModule] })
    .overrideProvider(CURATOR_OPTIONS)
    .useValue({ connectString: server.connectString, clock })
    .overrideProvider(Smtp)
    .useValue({ send: async ({ subject }: Mail) => void sent.push(subject) })
    .compile();
  await using _closing = { [Symbol.asyncDispose]: () => app.close() };
  await app.init();

  await clock.advance(24 * HOUR, { waitForHandlers: true });
  expect(sent).toEqual(['invoice of 2027-03-02T03:00:00.000Z']);

  await clock.advance(62 * HOUR, { waitForHandlers: true });
  expect(sent).not.toContain('reminder of 2027-03-02T03:00:00.000Z');
  await clock.advance(2 * HOUR, { waitForHandlers: true });
  expect(sent).toContain('reminder of 2027-03-02T03:00:00.000Z');
});
