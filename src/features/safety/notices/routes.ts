import { Type } from "typebox";
import { jsonReply } from "../../../api/reply.ts";
import { Etag, etagOf, ifMatch, requireMatch } from "../../../api/precondition.ts";
import { defineRoute } from "../../../api/route.ts";
import { CoterieError } from "../../../core/errors.ts";
import type { Notices } from "./notices.ts";

const DismissQuery = Type.Object(
  {
    name: Type.Optional(
      Type.String({ description: "of a folder, namespace or share; all by default" }),
    ),
    dryRun: Type.Optional(Type.Boolean({ description: "only list them" })),
    ifMatch,
  },
  { additionalProperties: false },
);

const DismissedNotices = Type.Object(
  {
    dismissed: Type.Array(Type.Object({ name: Type.String(), message: Type.String() })),
    more: Type.Integer({ description: "how many more than the first 10,000 there were" }),
    work: Type.Integer({ description: "how many of them kept erased work from expiring" }),
    etag: Etag,
  },
  { title: "DismissedNotices" },
);

export function noticeRoutes(notices: Notices) {
  return [
    defineRoute("DELETE /v1/notices", {
      summary: "Clear notices, such as of what other members have removed",
      query: DismissQuery,
      response: { as: "json", schema: DismissedNotices },
      handle: async ({ query: { name, dryRun, ifMatch: expected } }) => {
        const seen = expected === undefined ? undefined : await notices.dismiss(name, true);
        requireMatch("the list of warnings", expected, () => etagOf(seen));
        // A warning that arises from here on stays.
        const only =
          seen?.more === 0 ? new Set(seen.dismissed.map(({ message }) => message)) : undefined;
        const result = await notices.dismiss(name, dryRun, only);
        if (name === undefined || result.dismissed.length > 0)
          return jsonReply({ ...result, ...(dryRun && { etag: etagOf(result) }) });
        throw new CoterieError("NOT_FOUND", `there is no notice about ${JSON.stringify(name)}`, {
          hint: "see what clears each problem with: coterie status",
        });
      },
    }),
  ];
}
