import type { ReactElement } from "react";
import type { Ticket, TicketList } from "../gen/tickets_pb";
import { useNow } from "../lib/clock";
import { word } from "../text/word";
import { Badge } from "../ui/parts";
import { useWorkText } from "./text";

/** A ticket's state, and while it is open what its deadline follows from. */
export function TicketState({ ticket }: { ticket: Ticket }): ReactElement {
	const w = useWorkText().work;
	const now = useNow(20_000);
	const open = ticket.state === "open";
	return (
		<>
			{open && ticket.deadline < now ? <Badge tone="bad">{w.overdue}</Badge> : <Badge>{word(w.ticketStates, ticket.state)}</Badge>}{" "}
			{open && ticket.critical && <Badge tone="warn">{w.criticalTicket}</Badge>} {open && ticket.crisis && <Badge tone="warn">{w.crisis}</Badge>}{" "}
			{ticket.undelivered !== "" && <Badge tone="bad">{w.notDelivered}</Badge>}
		</>
	);
}

/** The ids of the tickets with an answer that was not delivered, other than those that a list shows with their state. */
export const undeliveredBeyond = (list: TicketList, shown: Ticket[]): string[] => Object.keys(list.undelivered).filter((id) => !shown.some((t) => t.id === id)).sort();
