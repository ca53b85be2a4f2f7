import { Type } from "typebox";
import { defineRoute } from "../../../api/route.ts";
import { abortable } from "../../../core/concurrency.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import type { Clock } from "../../../core/ports.ts";
import type { Semaphore } from "../../../core/semaphore.ts";
import type { FeatureContext } from "../../framework/feature.ts";
import { reportLines } from "../import-steps.ts";
import { DocumentTexts } from "./document-texts.ts";
import { exportLines } from "./exporter.ts";
import { emptyReport, ImportReport, reportLine } from "./import-report.ts";
import { Importer } from "./importer.ts";
import type { ItemWriterDeps } from "./item-writer.ts";
import { exportLimits } from "./limits.ts";
import { nodeSources } from "./node-sources.ts";
import { selectionOf } from "./selection.ts";

const ndjson = "application/x-ndjson";

const SelectionQuery = Type.Object(
  {
    namespaces: Type.Optional(Type.String({ description: "only these, separated by commas" })),
    types: Type.Optional(Type.String({ description: "only these, separated by commas" })),
    prefix: Type.Optional(Type.String({ description: "only keys with this prefix" })),
  },
  { additionalProperties: false },
);

const ExportLine = Type.Record(Type.String(), Type.Unknown(), {
  description: "a header, entries and an end; see docs/reference/formats/export.md",
});

export function exportRoutes(
  context: FeatureContext,
  imports: Semaphore,
  writerDeps: (signal: AbortSignal) => ItemWriterDeps,
) {
  const { clock } = context;
  return [
    defineRoute("GET /v1/export", {
      summary: "Export keys of all types and namespaces as JSON lines",
      query: SelectionQuery,
      response: { as: "lines", schema: ExportLine },
      handle: ({ query, signal }) => {
        const selection = selectionOf(query);
        const sources = nodeSources(context, new DocumentTexts(context, signal), selection);
        const node = context.config().node.name;
        const origin = { network: context.network.name, node, atMs: clock.wallMs() };
        const chunks = exportLines({ origin, sources, selection, clock });
        return { kind: "stream", type: ndjson, chunks };
      },
    }),
    defineRoute("POST /v1/import", {
      summary: "Write what differs from an export; responds with progress while it reads",
      query: Type.Object(
        {
          ...SelectionQuery.properties,
          into: Type.Optional(
            Type.String({ description: "write the one selected namespace here" }),
          ),
        },
        { additionalProperties: false },
      ),
      body: { as: "stream", types: [ndjson] },
      response: { as: "lines", schema: ImportReport },
      handle: async ({ query, body, signal }) => {
        const report = emptyReport();
        const importer = new Importer(writerDeps(signal), selectionOf(query), report);
        const run = (): Promise<void> =>
          importer.run(abortable(body, signal)).catch((error: unknown) => {
            report.fileError = toCoterieError(error).toBody();
          });
        const { finished } = await startInTurn(imports, clock, run);
        const chunks = reportLines(clock, finished, (done) => reportLine(report, done));
        return { kind: "stream", type: ndjson, chunks };
      },
    }),
  ];
}

/** Resolves once the work has begun. Throws `CONFLICT` if it times out waiting for its turn. */
function startInTurn(
  turns: Semaphore,
  clock: Clock,
  work: () => Promise<void>,
): Promise<{ finished: Promise<void> }> {
  const late = new AbortController();
  const cancel = clock.after(exportLimits.turnMs, () => {
    const hint = "try again when it has ended";
    late.abort(new CoterieError("CONFLICT", "another import is running", { hint }));
  });
  return new Promise((resolve, reject) => {
    const begin = (): Promise<void> => {
      cancel();
      const finished = work();
      resolve({ finished });
      return finished;
    };
    turns.run(begin, late.signal).catch(reject);
  });
}
