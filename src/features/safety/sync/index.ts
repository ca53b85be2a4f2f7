/** `coterie sync`. It also starts the node's audits (durability/) over the data sets of all features, and answers for the public state. */
import type { Feature } from "../../framework/feature.ts";
import { memberCalls } from "../../framework/member-calls.ts";
import { confirmCalls } from "./confirm-calls.ts";
import { ReceiptsFile } from "./receipts-file.ts";
import { syncRoutes } from "./routes.ts";
import { answerVersions } from "./version-questions.ts";

export const feature: Feature = {
  name: "sync",
  async start(context) {
    const { daemon, node } = context;
    const file = new ReceiptsFile(context, () => node.durability.receipts());
    const questions = memberCalls(context, { purpose: "/coterie/audit/1.0.0" });
    node.durability.start({
      questions,
      confirmations: confirmCalls(context, questions),
      roundTripMs: (peer) => context.net.roundTripMs(peer),
      reverseAudits: memberCalls(context, { purpose: "/coterie/reverse-audit/1.0.0" }),
      dataSets: () => {
        const features = [...daemon.features().values()];
        const own = features.flatMap((each) => each.dataSets?.() ?? []);
        return features.reduce(
          (all, { extendData }) => (extendData ? all.map(extendData) : all),
          own,
        );
      },
      answerers: () => [...daemon.features().values()].flatMap((each) => each.answerers?.() ?? []),
      isAlone: () => {
        const { roster } = context.admission;
        const members = [...roster.standings.byKey.values()].filter(
          ({ kind }) => kind === "member",
        );
        return members.length === 1 && roster.isMember(context.identity.peer);
      },
      leftAt: (peer) => {
        const member = context.members.get(peer, context.clock.wallMs());
        return member?.offlineSince ?? member?.lastHeardAt;
      },
      receipts: await file.read(),
      onReceipt: () => file.saveSoon(),
    });
    const stopAnswering = answerVersions(context);
    return {
      routes: syncRoutes(context),
      dataSets: () => [node.publicData],
      // Questions about single writes then find it without listing every share and folder.
      answerers: () => [node.publicData, node.deliveries],
      stop: () => {
        stopAnswering();
        node.durability.stop();
        return file.close();
      },
    };
  },
};
