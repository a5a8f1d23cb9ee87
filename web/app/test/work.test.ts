import "./browser";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { firingBy } from "../src/alerts/state";
import { AlertSchema, ListAlertsResponseSchema } from "../src/gen/alert_pb";
import { State } from "../src/gen/device_pb";
import { JobState, ListJobsResponseSchema } from "../src/gen/job_pb";
import { ListResponseSchema, type RowSchema } from "../src/gen/snapshots_pb";
import { TicketListSchema } from "../src/gen/tickets_pb";
import { patchSentence, titleOf } from "../src/jobs/state";
import { csvOf } from "../src/lib/csv";
import { groupOf } from "../src/pages/patches/group";
import { jobTexts } from "../src/text/jobs";
import { en } from "../src/work/en";
import { alertsFigure, backupFigures, ticketFigures, updatesFigure } from "../src/work/figures";
import { partJobs } from "../src/work/jobs";

const w = en.work;
const now = 1_000_000;
const answered = <T>(data: T) => ({ data, at: now, error: undefined });
const noUpdates = { machines: 3, missingSecurity: 0, unknown: 0, noAccess: 0 };
const noAlerts = create(ListAlertsResponseSchema, { evaluatedAt: BigInt(now) });

test("a count is 0 only while its source answers", () => {
	const countsOf = (spoil: object) => {
		const source = <T>(data: T) => ({ ...answered(data), ...spoil });
		const figures = [
			alertsFigure(source(noAlerts), false, w),
			...Object.values(ticketFigures(source(create(TicketListSchema)), w)),
			updatesFigure(source(noUpdates), false, w),
			...Object.values(backupFigures(source(create(ListResponseSchema)), false, now, w)),
		];
		return [...new Set(figures.map((f) => f.count))];
	};
	expect([countsOf({}), countsOf({ error: new Error("no controller") }), countsOf({ data: undefined })]).toEqual([[0], ["unknown"], ["loading"]]);
});

test("an answer that may lack something gives no 0, and says so beside a higher count", () => {
	const figures = [
		alertsFigure(answered({ ...noAlerts, evaluatedAt: 0n }), false, w),
		alertsFigure(answered(noAlerts), w.noAccess, w),
		ticketFigures(answered(create(TicketListSchema, { warnings: ["another controller does not answer"] })), w).overdue,
		updatesFigure(answered({ ...noUpdates, unknown: 1 }), false, w),
		updatesFigure(answered({ ...noUpdates, machines: 0, noAccess: 2 }), false, w),
		backupFigures(answered(create(ListResponseSchema, { withoutController: true })), false, now, w).missing,
	];
	expect(figures.map((f) => f.count)).toEqual(figures.map(() => "unknown"));
	expect(updatesFigure(answered({ ...noUpdates, missingSecurity: 1, unknown: 2 }), false, w)).toEqual({ count: 1, tone: "warn", more: "of 3 machines · not known for 2" });
});

test("failed and missing backups are counted apart", () => {
	const countsOf = (rows: MessageInitShape<typeof RowSchema>[], unplanned = 0) => {
		const list = create(ListResponseSchema, { rows: rows.map((r) => ({ due: BigInt(now + 1), ...r })), unplanned: Array.from({ length: unplanned }, () => ({})) });
		const { failed, missing } = backupFigures(answered(list), false, now, w);
		return [failed.count, missing.count, missing.tone];
	};
	expect(countsOf([{ state: "ok" }, { state: "unverified" }, { state: "failed", retired: true }])).toEqual([0, 0, "warn"]);
	expect(countsOf([{ state: "failed" }, { state: "partial" }, { state: "never" }], 2)).toEqual([2, 3, "warn"]);
	expect(countsOf([{ state: "ok", due: 1n }, { state: "overdue" }])).toEqual([0, 2, "bad"]);
	expect(countsOf([{ state: "never", unreported: true }])).toEqual(["unknown", "unknown", undefined]);
	expect(countsOf([{ state: "a state of a newer version" }])).toEqual(["unknown", "unknown", undefined]);
});

test("only a critical alert is red, and a customer's alert need not be about a device", () => {
	const alerts = [{ customer: "acme", severity: "warning" }, { customer: "bolt", node: "a", severity: "critical" }, { severity: "warning", machines: [{ customer: "bolt" }, { customer: "bolt" }] }].map((a) =>
		create(AlertSchema, { ...a, state: "firing" }),
	);
	expect(Object.fromEntries(firingBy(alerts, "customer"))).toEqual({ acme: { count: 1, tone: "warn" }, bolt: { count: 2, tone: "bad" } });
	expect([alerts.slice(0, 1), alerts].map((some) => alertsFigure(answered({ ...noAlerts, alerts: some }), false, w).tone)).toEqual(["warn", "bad"]);
});

test("a job that failed elsewhere is not a device's failed job", () => {
	const list = create(ListJobsResponseSchema, {
		jobs: [{ id: "here", state: JobState.FAILED }, { id: "elsewhere", state: JobState.FAILED }, { id: "waits", state: JobState.NEEDS_APPROVAL }],
		results: [{ job: "here", state: State.FAILED }, { job: "elsewhere", state: State.DONE }, { job: "elsewhere", state: State.FAILED }],
	});
	const idsOf = (isOfDevice: boolean) => Object.values(partJobs(list, isOfDevice)).map((jobs) => jobs.map((j) => j.id).join());
	expect([idsOf(false), idsOf(true)]).toEqual([["here,elsewhere", "waits"], ["here", "waits"]]);
});

test("a patch job is a sentence, unless that would hide an option", () => {
	const words = jobTexts.en;
	expect(titleOf({ summary: "patch apply --reboot=never --remove-old-kernels" }, words)).toBe("Install all updates, remove old kernels, do not reboot");
	expect(patchSentence([], { programs: "true", reboot: "never" }, words)).toBe("Install all updates, include Windows programs, do not reboot");
	expect(patchSentence(["nginx"], { security: "true", hold: "php", reboot: "auto" }, words)).toBe("Install the security updates of nginx, hold back php, reboot if needed");
	const unusual: Record<string, string>[] = [{ reboot: "never", newer: "x" }, { reboot: "always" }, { reboot: "never", security: "no" }];
	expect(unusual.map((options) => patchSentence([], options, words))).toEqual([undefined, undefined, undefined]);
});

test("a recurring update is for the customer or tag that the list shows, and never for more", () => {
	const members = [{ tags: ["till"], customer: "ACME" }];
	const group = (filter: string, code: string): string => groupOf(filter, code, members, () => "Acme Dental");
	expect([group("", ""), group("", "acme"), group("Till ", ""), group("acme dental", "")]).toEqual(["true", "customer:acme", "tag:till", "customer:acme"]);
	expect([group("debian", ""), group("debian", "acme"), group("till", "acme")]).toEqual(["", "", ""]);
});

test("an export keeps text as text", () => {
	expect(new TextDecoder().decode(csvOf([["=1+1", ' @x', 'a "b",\nc']]))).toBe(`"'=1+1","' @x","a ""b"",\nc"\r\n`);
});
