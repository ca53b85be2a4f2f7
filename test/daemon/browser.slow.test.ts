/** What people see in a real browser, with two real daemons. */
import { afterAll, beforeAll, describe } from "vitest";
import { chromiumProblem, executablePath } from "../../harness/chromium.ts";
import { skipAllFor } from "../support/skipping.ts";
import { type Setup, startSetup } from "./in-browser/setup.ts";
import { testPage } from "./in-browser/ui.ts";
import { testWebApps } from "./in-browser/web-apps.ts";
import { testWebService } from "./in-browser/web-service.ts";
import { testYjsEditors } from "./in-browser/yjs-editors.ts";

describe("in a browser", () => {
  skipAllFor(chromiumProblem);

  let setup: Setup | undefined;
  beforeAll(async () => {
    if (executablePath !== undefined) setup = await startSetup(executablePath);
  });
  afterAll(() => setup?.stop());

  const current = (): Setup => setup!;
  describe("Yjs editors", () => testYjsEditors(current));
  describe("web applications", () => testWebApps(current));
  describe("a web service of another machine", () => testWebService(current));
  describe("the page of coterie ui", () => testPage(current)); // the last one, since it kills a daemon
});
