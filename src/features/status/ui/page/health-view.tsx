import type { JSX } from "preact";
import { refresh, useRequest } from "../../../../pages/shared/use-request.ts";
import type { ViewProps } from "./address.ts";
import { client } from "./client.ts";
import { LogPanel } from "./log-panel.tsx";
import { MemberVerdicts } from "./member-verdicts.tsx";
import { Button, List, Loaded, Row, Section } from "./parts.tsx";

type Check = {
  readonly name: string;
  readonly verdict: keyof typeof verdicts;
  readonly detail: string;
  readonly remedy: string | null;
};

const verdicts = {
  fail: ["failed", "failed"],
  warn: ["suspect", "warning"],
  ok: ["alive", "ok"],
  skip: ["left", "skipped"],
} as const;

/** The checks of `coterie doctor`, the members' own verdicts, and the log. */
export function HealthView({ network, members }: ViewProps): JSX.Element {
  const result = useRequest((signal) => client.request("GET /v1/doctor", { signal }), []);
  return (
    <>
      <Section title="Checks" actions={<Button text="Check again" act={refresh} />}>
        <Loaded result={result}>
          {({ checks }) => {
            const rows = (...wanted: Check["verdict"][]): JSX.Element[] =>
              wanted
                .flatMap((verdict) =>
                  checks.filter((check) => check.verdict === verdict && !check.causedBy),
                )
                .map(checkRow);
            return (
              <>
                <List empty="No check has found a problem.">{rows("fail", "warn")}</List>
                <details>
                  <summary>Other checks</summary>
                  <List empty="There are none.">{rows("ok", "skip")}</List>
                </details>
              </>
            );
          }}
        </Loaded>
      </Section>
      <MemberVerdicts members={members} />
      <LogPanel lines={network.log} members={members} />
    </>
  );
}

function checkRow({ name, verdict, detail, remedy }: Check): JSX.Element {
  const [tone, text] = verdicts[verdict];
  return (
    <Row key={name + detail} title={`${name}: ${detail}`} detail={remedy}>
      <span class={`status ${tone}`}>{text}</span>
    </Row>
  );
}
