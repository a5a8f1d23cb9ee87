import { readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { AuditAct, type AuditRecord } from "../src/gen/audit_pb";
import type { Problem } from "../src/gen/local_pb";
import { outageIn } from "../src/lib/outage";
import { pastSessions } from "../src/lib/sessions";
import { stateOf } from "../src/lib/state";
import { de } from "../src/text/de";
import { en } from "../src/text/en";
import { rightWord, userWords } from "../src/text/rights";
import { takesOwn } from "../src/lib/policytext";
import { showing } from "../src/lib/recovery";
import type { RightChange } from "../src/gen/meaning_pb";
import { changeOf } from "../src/lib/values";

describe("the history of sessions", () => {
	const record = (sequence: number, act: AuditAct, time: number, values: Record<string, string>): AuditRecord =>
		({ sequence: BigInt(sequence), act, time: BigInt(time), after: Object.entries(values).map(([name, value]) => ({ name, value })) }) as unknown as AuditRecord;
	it("has one row a session, the newest first", () => {
		const rows = pastSessions([
			record(1, AuditAct.SESSION_OPENED, 1000, { session: "a", verb: "shell", os_user: "kim" }),
			record(2, AuditAct.MACHINE_ADMITTED, 1500, {}),
			record(3, AuditAct.SESSION_OPENED, 2000, { session: "b", verb: "view" }),
			record(4, AuditAct.SESSION_NOTED, 2500, { session: "a", cause: "clipboard" }),
			record(5, AuditAct.SESSION_ENDED, 3000, { session: "a", cause: "ended there" }),
			record(6, AuditAct.SESSION_REFUSED, 4000, { verb: "shell", cause: "no grant" }),
		]);
		expect(rows.map((r) => [r.id, r.verb, r.user, r.last?.time, r.refused, r.cause])).toEqual([
			["6", "shell", "", undefined, true, "no grant"],
			["b", "view", "", undefined, false, ""],
			["a", "shell", "kim", 3000n, false, "ended there"],
		]);
	});
});

describe("how a machine is", () => {
	it.each([
		[{ online: true, revoked: false, state: "online" }, "online"],
		[{ online: false, revoked: false, state: "no-access" }, "no-access"],
		[{ online: false, revoked: false, state: "not-asked" }, "not-asked"],
		[{ online: false, revoked: false, state: "unknown" }, "unknown"],
		[{ online: false, revoked: false, state: "offline" }, "offline"],
		[{ online: false, revoked: false, state: "" }, "offline"],
		[{ online: false, revoked: true, state: "revoked" }, "revoked"],
	])("%o is %s", (seen, state) => {
		expect(stateOf(seen)).toBe(state);
	});
});

it("an outage is what keeps controllers from being asked", () => {
	const problem = (code: string): Problem => ({ code }) as Problem;
	expect(outageIn([problem("device-offline"), problem("no-leader")])?.code).toBe("no-leader");
	expect(outageIn([problem("controller-down")])).toBeUndefined();
	expect(outageIn(undefined)).toBeUndefined();
});

describe("the audit log", () => {
	it.each([en, de])("has a word for every event", (t) => {
		const acts = Object.values(AuditAct).filter((v) => typeof v === "number");
		expect(t.audit.acts).toHaveLength(acts.length);
	});
	it("says what a change was in a line", () => {
		const v = (name: string, value: string): { name: string; value: string } => ({ name, value });
		expect(changeOf([v("tags", "a"), v("site", "Bern")], [v("tags", "a,b"), v("epoch", "3")], en)).toBe("Tags: a → a, b · Site: Bern → –");
		expect(changeOf([], [v("role", "device"), v("admin", "false"), v("later", "x")], de)).toBe("Rolle: Gerät · later: x");
		expect(changeOf([v("ownership", "byod")], [v("ownership", "managed"), v("admin", "true")], en)).toBe("Ownership: private → managed · Admin: – → yes");
	});
});

it("says as whom a right may be used", () => {
	expect(userWords(["kim", "root"], [], en)).toBe("kim, root");
	expect(userWords(["*"], [], en)).toBe("any user except root");
	expect(userWords(["*"], ["support"], en)).toBe("any user except root, support");
	expect(userWords(["*", "root"], [], en)).toBe("any user, including root");
	expect(userWords(["*", "root"], ["support"], de)).toBe("jeder Benutzer, auch root, außer support");
});

it("names the service accounts that are granted beside *", () => {
	const source = readFileSync(new URL("../../../mesh/identity/osuser/osuser.go", import.meta.url), "utf8");
	const accounts = [...source.matchAll(/= `(.+)`/g)].map(([, name = ""]) => name);
	expect(accounts).toContain("NT AUTHORITY\\LocalService");
	for (const account of accounts) {
		expect(userWords(["*", account, "kim"], ["support"], en)).toBe(`${account}, any user except root, support`);
		expect(userWords(["*", "root", account], [], de)).toBe(`${account}, jeder Benutzer, auch root`);
	}
});

describe("a policy that takes the signer's own access", () => {
	const me = { technician: "anna", name: "anna-pc" };
	const lost = (c: Partial<RightChange>): RightChange => ({ who: [], on: ["web-1"], verbs: [], users: [], except: [], ip: [], later: false, ...c }) as unknown as RightChange;
	it.each([
		["hers", { who: ["anna", "ben"], verbs: ["shell"] }, true],
		["her machine's", { who: ["anna-pc"], ip: ["tcp:443"] }, true],
		["somebody else's", { who: ["ben"], verbs: ["shell"] }, false],
		["that of a machine with her name", { who: ["anna"], ip: ["tcp:443"] }, false],
		["that of whoever joins under her name", { who: ["anna"], verbs: ["shell"], later: true }, false],
	])("%s", (_, change, own) => {
		expect(takesOwn([lost(change)], me)).toBe(own);
		expect(takesOwn([lost(change)], undefined)).toBe(false);
	});
});

it("shows the recovery key in a terminal", () => {
	expect(showing("/var/lib/warren/recovery.txt")).toBe("cat /var/lib/warren/recovery.txt");
	expect(showing("/Users/kim/Anna's Mac/recovery.txt")).toBe("cat '/Users/kim/Anna'\\''s Mac/recovery.txt'");
});

it("says a right to who has not read the policy", () => {
	expect(["shell", "view by consent", "control unattended", "clipboard in", "of-a-later-version"].map((v) => rightWord(v, en))).toEqual([
		"terminal",
		"watch by consent",
		"control unattended",
		"clipboard in",
		"of-a-later-version",
	]);
	expect(rightWord("control by consent", de)).toBe("Steuern mit Zustimmung");
});
