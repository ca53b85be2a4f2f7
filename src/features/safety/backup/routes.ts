import { pipe } from "it-pipe";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import type { LossContext } from "../losses/holder-losses.ts";
import { Losses } from "../losses/loss-schema.ts";
import { encodeBackup } from "./format.ts";
import { omissionsOf } from "./omissions.ts";
import { backupRecords, type BackupContext } from "./records.ts";

/** The headers wait this long for the small files, so that an error in one gets a status and a message. */
const filesReadMsMax = 5_000;

export function backupRoutes(context: BackupContext & LossContext) {
  return [
    defineRoute("GET /v1/backup", {
      summary: "Back up the node, its keys included, as of the end of the response",
      response: { as: "bytes" },
      handle: () => ({
        kind: "stream",
        type: "application/octet-stream",
        chunks: pipe(backupRecords(context), encodeBackup),
        firstWithinMs: filesReadMsMax,
      }),
    }),
    defineRoute("GET /v1/backup/losses", {
      summary: "List what a backup would lack, and which of that is only on this machine",
      response: { as: "json", schema: Losses },
      handle: async ({ signal }) => jsonReply({ losses: await omissionsOf(context, signal) }),
    }),
  ];
}
