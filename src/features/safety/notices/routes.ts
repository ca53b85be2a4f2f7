import { Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { defineRoute } from "../../../api/route.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { Notices } from "./notices.ts";

const DismissQuery = Type.Object(
  {
    name: Type.Optional(
      Type.String({ description: "of a folder, namespace or share; all by default" }),
    ),
    dryRun: Type.Optional(Type.Boolean({ description: "only list them" })),
  },
  { additionalProperties: false },
);

const DismissedNotices = Type.Object(
  { dismissed: Type.Array(Type.Object({ name: Type.String(), message: Type.String() })) },
  { title: "DismissedNotices" },
);

export function noticeRoutes(notices: Notices) {
  return [
    defineRoute("DELETE /v1/notices", {
      summary: "Clear notices, such as of what other members have removed",
      query: DismissQuery,
      response: { as: "json", schema: DismissedNotices },
      handle: async ({ query: { name, dryRun } }) => {
        const dismissed = await notices.dismiss(name, dryRun);
        if (name === undefined || dismissed.length > 0) return jsonReply({ dismissed });
        throw new CoterieError("NOT_FOUND", `there is no notice about ${JSON.stringify(name)}`, {
          hint: "see what clears each problem with: coterie status",
        });
      },
    }),
  ];
}
