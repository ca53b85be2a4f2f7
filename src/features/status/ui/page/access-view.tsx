/** Private namespaces, and the rules that give access to them. */
import type { JSX } from "preact";
import type { PrivateNamespaceSummary } from "../../../../api/schema.ts";
import { absentEtag } from "../../../../api/changed.ts";
import { plural } from "../../../../cli/format.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import type { UnconditionalRoute } from "../page-routes.ts";
import { Action, type Fields, type Submission } from "./actions.ts";
import { linkTo, type ViewProps } from "./address.ts";
import { client, directClient } from "./client.ts";
import { act, openForm } from "./dialogs.tsx";
import { type Choice, ChoiceField, TextField } from "./fields.tsx";
import { Keepers } from "./keeper-panels.tsx";
import { saveUnlessRisky } from "./losses.tsx";
import { tagTexts } from "./member-forms.tsx";
import { byName, nameOf } from "./names.ts";
import { Button, List, Loaded, Row, Section } from "./parts.tsx";

type Members = ViewProps["members"];
type Shown = { readonly ns: string; readonly members: Members; readonly etag: string };
type Rule = { readonly who: string; readonly access: string };

const levels = { read: "may read", write: "may read and write", none: "has no access" };

export function AccessView(props: ViewProps): JSX.Element {
  const { network, node, query } = props;
  const { ns } = query;
  if (ns !== undefined) return <Rules key={ns} ns={ns} {...props} />;
  const all = [...network.namespaces.values()].toSorted(byName);
  const addressOf = ({ name, id }: PrivateNamespaceSummary): string =>
    all.some((other) => other.name === name && other.id !== id)
      ? `${name}.${id.slice(0, 8)}`
      : name;
  return (
    <Section
      title="Private namespaces"
      actions={node.mayWrite && <Button text="New namespace" act={create} />}
    >
      <List empty="There are none. Every member can read and write all other namespaces.">
        {all.map((namespace) => {
          const { id, creator, access, copy, readyCopies, isFolder } = namespace;
          const address = addressOf(namespace);
          const keepers = [...network.keepers.values()].flatMap((each) =>
            each.id === id ? each.keeper : [],
          );
          const facts = [
            `${isFolder ? "a folder by" : "by"} ${creator}`,
            `this node ${levels[access]}`,
            plural(readyCopies, "copy", "copies"),
            ...(keepers.length === 0 ? [] : [`kept by ${keepers.join(", ")}`]),
          ];
          return (
            <Row
              key={id}
              title={<a href={linkTo("access", { ns: address })}>{address}</a>}
              detail={facts.join(" · ")}
            >
              {copy === null && access !== "none" && !isFolder && (
                <Button text="Join" of={address} act={() => join(address)} />
              )}
            </Row>
          );
        })}
      </List>
    </Section>
  );
}

function Rules({ ns, network, node, members }: ViewProps & { readonly ns: string }): JSX.Element {
  const result = useRequest(
    (signal) => client.request("GET /v1/namespaces/{ns}", { ns, signal }),
    [node.digest],
  );
  const isManager = result.reply && network.namespaces.get(result.reply.id)?.isManager;
  const unruled = subjectsOf(members).filter(
    (subject) => result.reply?.rules.some(({ who }) => who === subject) === false,
  );
  const shown = { ns, members, etag: result.reply?.etag ?? absentEtag };
  const list = (names: readonly string[]): string => names.join(", ") || "nobody";
  const copies = [...network.keepers.values()].filter(({ id }) => id === result.reply?.id);
  return (
    <>
      <Section
        title={`Access to ${ns}`}
        actions={
          isManager &&
          unruled.length > 0 && <Button text="Add a rule" act={() => setRule(shown, unruled)} />
        }
      >
        <Loaded result={result}>
          {({ rules, writers, readers, managers }) => (
            <>
              <List empty="There are no rules.">
                {rules.map((rule) => {
                  const who = whoText(rule.who, members, rule.name);
                  return (
                    <Row key={rule.who} title={who} detail={levels[rule.access]}>
                      {isManager && (
                        <Button
                          text="Change"
                          of={who}
                          act={() => setRule(shown, [rule.who], rule)}
                        />
                      )}
                    </Row>
                  );
                })}
              </List>
              <p>
                A member's own rule takes precedence. Without one, the most permissive matching rule
                applies.
              </p>
              <dl>
                <dt>Writers</dt>
                <dd>{list(writers)}</dd>
                <dt>Readers</dt>
                <dd>{list(readers)}</dd>
                <dt>Managers</dt>
                <dd>{list(managers)}</dd>
              </dl>
            </>
          )}
        </Loaded>
      </Section>
      <Keepers copies={copies} />
    </>
  );
}

function whoText(who: string, members: Members, knownAs?: string): string {
  if (who === "all") return "Every member";
  return who.startsWith("tag:") ? `Members tagged ${who.slice(4)}` : nameOf(who, members, knownAs);
}

function subjectsOf(members: Members): string[] {
  const sorted = [...members.values()].toSorted(byName);
  const tags = new Set(
    sorted.flatMap((member) => tagTexts(member.tags)).map((tag) => `tag:${tag}`),
  );
  return [...sorted.map(({ peerId }) => peerId), ...tags, "all"];
}

/** A new rule proposes nobody, so that a hasty Save gives no access. */
function setRule({ ns, members, etag }: Shown, subjects: readonly string[], rule?: Rule): void {
  const choices = subjects.map((who): Choice => [who, whoText(who, members)]);
  const jsonOf = (fields: Fields) => ({ [fields("access")]: [fields("who")] });
  const action = saveUnlessRisky((button) => Action.conditional("set rule", etag, button), {
    preview: ({ fields, signal }) =>
      client.request("POST /v1/namespaces/{ns}/losses", { ns, json: jsonOf(fields), signal }),
    save: async ({ fields, write }) => {
      await write.request("PATCH /v1/namespaces/{ns}", { ns, json: jsonOf(fields) });
      return `Changed the access to ${ns}.`;
    },
  });
  const body = (
    <>
      <ChoiceField
        label="Who"
        name="who"
        choices={rule ? choices : [["", "Choose..."], ...choices]}
      />
      <ChoiceField
        label="Access"
        name="access"
        value={rule?.access}
        choices={Object.entries(levels)}
      />
      <p>A member that loses access gets no more changes, but keeps what it has.</p>
    </>
  );
  openForm({ title: `Set access to ${ns}`, body, action });
}

function create(): void {
  const run = async ({ fields, write }: Submission<UnconditionalRoute>): Promise<string> => {
    const ns = fields("name").trim().replace(/^@?/, "@");
    await write.request("POST /v1/namespaces/{ns}", { ns, json: {} });
    location.hash = linkTo("access", { ns });
    return `Created ${ns}. Only this node has access.`;
  };
  openForm({
    title: "New private namespace",
    body: <TextField label="Name, in lower-case letters, digits and hyphens" name="name" />,
    action: Action.unconditional("new namespace", { text: "Create", run }),
  });
}

function join(ns: string): Promise<void> {
  return act(async () => {
    await directClient.request("PUT /v1/namespaces/{ns}/copy", { ns });
    return `Joined ${ns}.`;
  }, `Joining ${ns}...`);
}
