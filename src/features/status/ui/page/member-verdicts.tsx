import type { JSX } from "preact";
import { clockTime, humanBytes } from "../../../../cli/format.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import { faultModeText, isFaultMode } from "../../health/fault-mode.ts";
import { dataTexts, inOrder, verdictStyle, verdictText } from "../../health/member-condition.ts";
import type { MemberHealth } from "../../health/schema.ts";
import type { ViewProps } from "./address.ts";
import { client } from "./client.ts";
import { nameOf } from "./names.ts";
import { Loaded, Row, Section, ShortList } from "./parts.tsx";
import { Problems } from "./verdict.tsx";

const tones: Readonly<Record<string, string>> = {
  red: "failed",
  yellow: "suspect",
  green: "alive",
};

/** As `coterie status --all`. It contacts every member, so it is repeated only on request. */
export function MemberVerdicts({ members }: Pick<ViewProps, "members">): JSX.Element {
  const result = useRequest(async (signal) => {
    const group = await client.request("GET /v1/health/members", { signal });
    return { ...group, at: Date.now() };
  }, []);
  const asked = result.reply && <small>Asked at {clockTime(result.reply.at)}</small>;
  return (
    <Section title="All members" actions={asked}>
      <Loaded result={result} waiting="Asking the members...">
        {(group) => (
          <>
            <p class="trail">{group.summary}</p>
            <ShortList empty="This node has not been admitted yet.">
              {inOrder(group.members).map((member) => (
                <Row
                  key={member.peerId}
                  title={nameOf(member.peerId, members)}
                  detail={detailOf(member)}
                >
                  <span class={`status ${tones[verdictStyle(member)] ?? "left"}`}>
                    {verdictText(member, group.at)}
                  </span>
                </Row>
              ))}
            </ShortList>
          </>
        )}
      </Loaded>
    </Section>
  );
}

/** This node's own problems are at the top of the page. */
function detailOf({ self, version, report }: MemberHealth): JSX.Element {
  const facts = [
    self && "this node",
    report && `data: ${dataTexts[report.data]}`,
    version && `version ${version}`,
    report?.system,
    typeof report?.freeBytes === "number" && `${humanBytes(report.freeBytes)} free`,
    report?.problems.some(isFaultMode) && faultModeText,
  ];
  return (
    <>
      {facts.filter(Boolean).join(" · ")}
      {report !== null && !self && <Problems problems={report.problems} />}
    </>
  );
}
