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
  {
    dismissed: Type.Array(Type.Object({ name: Type.String(), message: Type.String() })),
    more: Type.Integer({ description: "how many more than the first 10,000 there were" }),
    work: Type.Integer({ description: "how many of them kept erased work from expiring" }),
  },
  { title: "DismissedNotices" },
);

export function noticeRoutes(notices: Notices) {
  return [
    defineRoute("DELETE /v1/notices", {
      summary: "Clear notices, such as of what other members have removed",
      query: DismissQuery,
      response: { as: "json", schema: DismissedNotices },
      handle: async ({ query: { name, dryRun } }) => {
        const result = await notices.dismiss(name, dryRun);
        if (name === undefined || result.dismissed.length > 0) return jsonReply(result);
        throw new CoterieError("NOT_FOUND", `there is no notice about ${JSON.stringify(name)}`, {
          hint: "see what clears each problem with: coterie status",
        });
      },
    }),
  ];
}
