/** Serves the submitters of jobs over the network: their jobs, and what running ones have written so far. */
import { encodeJsonLine, readJsonLines } from "../../../../api/json-lines.ts";
import { CoterieError } from "../../../../core/errors.ts";
import type { BulkChannel, BulkHandler } from "../../../../core/ports.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { abortCall } from "../../../framework/member-calls.ts";
import { jobLimits } from "../limits.ts";
import type { LocalWorker } from "./local-worker.ts";
import { jobLogsPurpose, jobsPurpose, LogRequest, SubmitterLine } from "../protocol.ts";

type ServerContext = Pick<FeatureContext, "net" | "node">;

/** Returns a function that ends it. */
export function serveSubmitters(context: ServerContext, worker: LocalWorker): () => void {
  const { net } = context;
  const handler = (serve: (channel: BulkChannel) => Promise<void>): BulkHandler["handle"] => {
    return (channel) => {
      serve(channel).catch((thrown: unknown) => abortCall(context, channel, thrown));
    };
  };
  const endings = [
    net.bulk.on(jobsPurpose, {
      channelsMax: jobLimits.channelsMax,
      channelsPerPeerMax: jobLimits.channelsPerPeerMax,
      handle: handler((channel) => serveJobs(channel, worker)),
    }),
    net.bulk.on(jobLogsPurpose, {
      channelsMax: jobLimits.logChannelsMax,
      channelsPerPeerMax: jobLimits.logChannelsPerPeerMax,
      handle: handler((channel) => serveLog(channel, worker)),
    }),
  ];
  return () => {
    for (const end of endings) end();
  };
}

async function serveJobs(channel: BulkChannel, worker: LocalWorker): Promise<void> {
  let unsentBytes = 0;
  const session = worker.connect(channel.peer, (line) => {
    const bytes = encodeJsonLine(line);
    unsentBytes += bytes.length;
    if (unsentBytes > jobLimits.unsentBytesMax) {
      channel.abort(new CoterieError("OVERLOADED", "the submitter does not read"));
    }
    const sent = channel.write(bytes).finally(() => (unsentBytes -= bytes.length));
    sent.catch(() => undefined); // the channel is lost, and reading it says so
  });
  try {
    const lines = readJsonLines(channel.chunks, SubmitterLine, jobLimits.lineBytesMax);
    for await (const line of lines) session.receive(line);
    await channel.end();
  } finally {
    session.close();
  }
}

async function serveLog(channel: BulkChannel, worker: LocalWorker): Promise<void> {
  for await (const request of readJsonLines(channel.chunks, LogRequest, jobLimits.lineBytesMax)) {
    const closed = new AbortController();
    channel.onClose(() => closed.abort());
    const output = worker.readOutput(channel.peer, request, closed.signal);
    for await (const chunk of output) await channel.write(chunk);
    await channel.end();
    return;
  }
}
