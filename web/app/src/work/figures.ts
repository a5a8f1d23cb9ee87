/** What the tiles of the day's work say. A count of 0 is shown only where its source has answered for everything. */
import { isChecked, isFiring } from "../alerts/state";
import type { Polled } from "../api/polled";
import type { ListAlertsResponse } from "../gen/alert_pb";
import type { ListResponse } from "../gen/snapshots_pb";
import type { TicketList } from "../gen/tickets_pb";
import { faultOf, standing } from "./backups";
import type { Words } from "./en";
import type { MissingUpdates } from "./queries";

type Work = Words["work"];

export interface Figure {
	count: number | "unknown" | "loading";
	/** The colour of a count above 0. */
	tone?: "warn" | "bad";
	/** The line below the count. */
	more: string;
}

interface Reading {
	count: number;
	tone?: Figure["tone"];
	more?: string | false;
	/** Why the true count may be higher. */
	doubt?: string | false;
}

/** An earlier answer is not shown once its source has stopped answering. */
export function figureOf<T>(source: Pick<Polled<T>, "data" | "error">, w: Work, read: (data: T) => Reading): Figure {
	if (source.error !== undefined) {
		return { count: "unknown", more: w.unanswered };
	}
	if (source.data === undefined) {
		return { count: "loading", more: "" };
	}

	const { count, tone, more, doubt } = read(source.data);
	if (count === 0 && doubt) {
		return { count: "unknown", more: doubt };
	}
	return { count, tone, more: [more, doubt].filter(Boolean).join(" · ") };
}

/** unreadable says why nothing can be known of the scope's machines, if that is so. */
export function alertsFigure(alerts: Polled<ListAlertsResponse>, unreadable: string | false, w: Work): Figure {
	return figureOf(alerts, w, (list) => {
		const firing = list.alerts.filter(isFiring);
		const critical = firing.filter((a) => a.severity === "critical").length;
		const pending = list.alerts.filter((a) => a.state === "pending").length;
		return {
			count: firing.length,
			tone: critical > 0 ? "bad" : "warn",
			more: critical > 0 ? w.critical(critical) : pending > 0 && w.pending(pending),
			doubt: unreadable || (!isChecked(alerts) && w.notChecked),
		};
	});
}

export function ticketFigures(queue: Polled<TicketList>, w: Work): { open: Figure; overdue: Figure } {
	const doubt = Boolean(queue.data?.warnings.length) && w.incomplete;
	return {
		open: figureOf(queue, w, ({ total, open }) => ({ count: total, more: total > 0 && w.unansweredTickets(open), doubt })),
		overdue: figureOf(queue, w, ({ overdue }) => ({ count: overdue, tone: "bad", doubt })),
	};
}

export function updatesFigure(updates: Polled<MissingUpdates>, isOfDevice: boolean, w: Work): Figure {
	return figureOf(updates, w, ({ machines, missingSecurity, unknown, noAccess }) => ({
		count: missingSecurity,
		tone: "warn",
		more: !isOfDevice && w.ofMachines(machines),
		doubt: machines === 0 && noAccess > 0 ? w.noAccess : unknown > 0 && (isOfDevice ? w.notReported : w.unknownOn(unknown)),
	}));
}

export function backupFigures(list: Polled<ListResponse>, unreadable: string | false, now: number, w: Work): { failed: Figure; missing: Figure } {
	const { rows = [], unplanned = [], withoutController = false } = list.data ?? {};
	const having = (fault: ReturnType<typeof faultOf>) => rows.filter((r) => faultOf(r, now) === fault);
	const missing = having("missing");
	const doubtful = having("doubtful").length;
	const unknown = having("unknown").length;
	const planned = rows.filter((r) => !r.retired).length;
	const doubt = unreadable || (withoutController ? w.unanswered : unknown > 0 && w.unknownBackups(unknown));
	const isAnyLate = missing.some((r) => standing(r, now)[1] === "bad");
	return {
		failed: figureOf(list, w, () => ({ count: having("failed").length, tone: "bad", more: doubtful > 0 ? w.toCheck(doubtful) : w.planned(planned), doubt })),
		missing: figureOf(list, w, () => ({
			count: missing.length + unplanned.length,
			tone: isAnyLate ? "bad" : "warn",
			more: unplanned.length > 0 && w.unplanned(unplanned.length),
			doubt,
		})),
	};
}
