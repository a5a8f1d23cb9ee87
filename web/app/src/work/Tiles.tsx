import { type ReactElement, useMemo } from "react";
import { nodesOf } from "../alerts/state";
import { useAlertsOf, useCoverageOf } from "../api/ofCustomer";
import { usePending, useStatus, useWhoami } from "../api/queries";
import { line } from "../api/watch";
import { useNow } from "../lib/clock";
import { belongsTo } from "../lib/customer";
import { manages } from "../lib/manages";
import { outageIn } from "../lib/outage";
import { href, hrefWith } from "../lib/router";
import { useStore } from "../lib/store";
import { Tile } from "../ui/Tile";
import { alertsFigure, backupFigures, type Figure, figureOf, ticketFigures, updatesFigure } from "./figures";
import { partJobs } from "./jobs";
import { failedJobDays, mostJobs, type Scope, useBackups, useJobsToAttend, useMissingUpdates, useProposals, useQueue } from "./queries";
import { useWorkText } from "./text";
import "../styles/work.css";

/** What waits for somebody in a scope. Each tile leads to the list that it counts. */
export function WorkTiles({ scope }: { scope: Scope }): ReactElement {
	const w = useWorkText().work;
	const device = scope.device?.id;
	const coverage = useCoverageOf(scope.customer);
	const isHidden = device === undefined ? coverage?.readable === 0 && coverage.hidden.size > 0 : (coverage?.hidden.has(device) ?? false);
	const unreadable = isHidden && w.noAccess;

	const alerts = useAlertsFigure(scope, unreadable);
	const tickets = ticketFigures(useQueue(scope), w);
	const updates = updatesFigure(useMissingUpdates(scope), device !== undefined, w);
	const backups = backupFigures(useBackups(scope), unreadable, useNow(30_000), w);
	const jobs = useJobFigures(scope);
	// Whether a 0 can be trusted depends on what the technician may read.
	const onceCovered = (figure: Figure): Figure => (coverage === undefined && figure.count === 0 ? { count: "loading", more: "" } : figure);

	return (
		<section className={device === undefined ? "work" : "work compact"} aria-label={w.title}>
			<Count what={w.alerts} figure={onceCovered(alerts)} to={hrefWith("alerts", { q: scope.device?.name })} />
			<Count what={w.openTickets} figure={tickets.open} to={hrefWith("tickets", { device })} />
			<Count what={w.overdueTickets} figure={tickets.overdue} to={hrefWith("tickets", { view: "overdue", device })} />
			<Count what={w.missingUpdates} figure={updates} to={device === undefined ? hrefWith("patches", { view: "security" }) : href("devices", device, "inventory")} />
			<Count what={w.failedBackups} figure={onceCovered(backups.failed)} to={hrefWith("backups", { view: "failed", device })} />
			<Count what={w.missingBackups} figure={onceCovered(backups.missing)} to={hrefWith("backups", { view: "missing", device })} />
			<Count what={w.failedJobs} figure={jobs.failed} to={hrefWith("jobs", { view: "lately", device })} />
			<Count what={w.approvals} figure={jobs.approvals} to={jobs.leadsToMachines ? href("invites") : hrefWith("jobs", { view: "unapproved", device })} />
		</section>
	);
}

function Count({ what, figure, to }: { what: string; figure: Figure; to: string }): ReactElement {
	const t = useWorkText();
	const isNodeLost = useStore(line) === "lost";
	// The node notices an outage sooner than a slow poll does.
	const isOutage = outageIn(useStatus().data?.problems) !== undefined;
	const isOutdated = isNodeLost || (isOutage && figure.count === 0);
	const { count, tone, more }: Figure = isOutdated ? { count: "unknown", more: t.work.unanswered } : figure;
	if (count === "loading") {
		return <Tile {...{ what, to }} big={<span className="skeleton" role="img" aria-label={t.common.loading} />} />;
	}
	if (count === "unknown") {
		return <Tile {...{ what, to, more }} big={<span className="unknown">{t.state.unknown}</span>} />;
	}
	return <Tile {...{ what, to, more }} big={<span className={count === 0 ? "none" : tone}>{count}</span>} />;
}

function useAlertsFigure({ customer, device }: Scope, unreadable: string | false): Figure {
	const w = useWorkText().work;
	const all = useAlertsOf(customer);
	const id = device?.id;
	const own = useMemo(() => (id === undefined || all.data === undefined ? all : { ...all, data: { ...all.data, alerts: all.data.alerts.filter((a) => nodesOf(a).includes(id)) } }), [all, id]);
	return alertsFigure(own, unreadable, w);
}

/** Approvals are those of large and of proposed jobs, and for admins and managers those of new machines. */
function useJobFigures(scope: Scope): { failed: Figure; approvals: Figure; leadsToMachines: boolean } {
	const w = useWorkText().work;
	const isOfDevice = scope.device !== undefined;
	const list = useJobsToAttend(scope);
	const proposed = useProposals(scope);
	const claims = usePending();
	const approvesMachines = manages(useWhoami().data) && !isOfDevice;

	const { failed, unapproved } = partJobs(list.data ?? { jobs: [], results: [] }, isOfDevice);
	const isCut = Boolean(list.data?.warning) || (list.data?.jobs.length ?? 0) >= mostJobs;
	const doubt = isCut && w.incomplete;
	const machines = approvesMachines ? (claims.data?.filter((c) => belongsTo(scope.customer, c.customer)).length ?? 0) : 0;
	const areMachinesKnown = !approvesMachines || (claims.data !== undefined && claims.error === null);
	const areAllKnown = areMachinesKnown && proposed.data !== undefined && proposed.error === undefined;
	const waitingJobs = unapproved.length + (proposed.data?.length ?? 0);
	const more = [machines > 0 && w.machines(machines), waitingJobs > 0 && w.jobs(waitingJobs)].filter(Boolean).join(" · ");

	return {
		failed: figureOf(list, w, () => ({ count: failed.length, tone: "bad", more: w.lastDays(failedJobDays), doubt })),
		approvals: figureOf(list, w, () => ({ count: machines + waitingJobs, tone: "warn", more, doubt: doubt || (!areAllKnown && w.unanswered) })),
		leadsToMachines: approvesMachines && (machines > 0 || waitingJobs === 0),
	};
}
