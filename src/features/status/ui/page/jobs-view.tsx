/** This node's jobs and schedules. The page cannot start programs. */
import type { JSX } from "preact";
import { humanAgo } from "../../../../cli/format.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import type { ViewProps } from "./address.ts";
import { client } from "./client.ts";
import { commandText, intervalText } from "./job-texts.ts";
import { nameOf } from "./names.ts";
import { List, Loaded, Row, Section } from "./parts.tsx";

const everyMs = 2_000;
const tones = {
  queued: "left",
  running: "suspect",
  succeeded: "alive",
  failed: "failed",
  cancelled: "left",
};

export function JobsView({ members }: ViewProps): JSX.Element {
  return (
    <>
      <Schedules />
      <Jobs members={members} />
    </>
  );
}

function Jobs({ members }: Pick<ViewProps, "members">): JSX.Element {
  const result = useRequest((signal) => client.request("GET /v1/jobs", { signal }), [], everyMs);
  const empty = (
    <>
      This node has submitted no jobs. Start with <code>coterie run --help</code>
    </>
  );
  return (
    <Section title="Latest jobs">
      <Loaded result={result}>
        {({ jobs }) => (
          <List empty={empty}>
            {jobs
              .toReversed()
              .map(({ id, name, spec, state, submittedAt, attempts, outcome, problem }) => {
                const worker = attempts.at(-1)?.peerId;
                const facts = [
                  id.slice(0, 8),
                  name,
                  humanAgo(submittedAt),
                  worker && `on ${nameOf(worker, members)}`,
                  problem ??
                    outcome?.reason ??
                    (outcome?.exitCode && `exit code ${outcome.exitCode}`),
                ];
                return (
                  <Row
                    key={id}
                    title={commandText(spec.command)}
                    detail={facts.filter(Boolean).join(" · ")}
                  >
                    <span class={`status ${tones[state]}`}>{state}</span>
                  </Row>
                );
              })}
          </List>
        )}
      </Loaded>
    </Section>
  );
}

function Schedules(): JSX.Element {
  const result = useRequest(
    (signal) => client.request("GET /v1/schedules", { signal }),
    [],
    everyMs,
  );
  const empty = (
    <>
      This node has no schedules. Start with <code>coterie schedule --help</code>
    </>
  );
  return (
    <Section title="Schedules">
      <Loaded result={result}>
        {({ schedules }) => (
          <List empty={empty}>
            {schedules.map(
              ({ name, command, when, nextRunAt, isRunning, lastRuns, problem, warning }) => {
                const facts = [
                  commandText(command),
                  "cron" in when ? `${when.cron} (${when.timeZone})` : intervalText(when.everyMs),
                  lastRuns[0] && `last run ${humanAgo(lastRuns[0].startedAt)}`,
                  nextRunAt && `next ${new Date(nextRunAt).toLocaleString()}`,
                  problem ?? warning,
                ];
                const state = isRunning ? "running" : problem === null ? "queued" : "failed";
                return (
                  <Row key={name} title={name} detail={facts.filter(Boolean).join(" · ")}>
                    <span class={`status ${tones[state]}`}>
                      {state === "queued" ? "waiting" : state}
                    </span>
                  </Row>
                );
              },
            )}
          </List>
        )}
      </Loaded>
    </Section>
  );
}
