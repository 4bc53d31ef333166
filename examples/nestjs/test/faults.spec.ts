// biome-ignore assist/source/organizeImports: it must wrap the timers before Nest copies them
import { simulate } from 'curator-ts/testing/simulate';
import { Test } from '@nestjs/testing';
import { connect, JobQueue, RetryForever } from 'curator-ts';
import { CURATOR_OPTIONS } from 'curator-ts/nestjs';
import { AppModule } from '../src/app.module';
import { type Mail, Smtp } from '../src/smtp';

test(
  'no mail is lost, although instances and servers fail',
  () =>
    simulate({ seeds: 10 }, async (world) => {
      const connectString = await world.ensemble(3);
      const sent = new Set<string>();
      const smtp = world.service('smtp', { send: ({ subject }: Mail) => void sent.add(subject) });
      for (const name of ['a', 'b', 'c']) {
        world.process(name, async () => {
          const app = await Test.createTestingModule({ imports: [AppModule] })
            .overrideProvider(CURATOR_OPTIONS)
            .useValue({ connectString })
            .overrideProvider(Smtp)
            .useValue(smtp)
            .compile();
          await app.enableShutdownHooks().init();
        });
      }
      const mails = new JobQueue<Mail>(await connect(connectString, { retry: new RetryForever(100) }), '/jobs/mail');
      await mails.addBulk(Array.from({ length: 60 }, (_, at) => ({ data: { subject: `${at}` }, delayMs: at * 1_000 })));
      await world.faults({ forMs: 60_000 });
      await world.eventually('all mails are sent', () => sent.size === 60);
    }),
  120_000,
);
