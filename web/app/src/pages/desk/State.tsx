import type { ReactElement } from "react";
import type { Ticket } from "../../gen/tickets_pb";
import { useNow } from "../../lib/clock";
import { word } from "../../text/word";
import { Badge } from "../../ui/parts";
import { useText } from "./text";

/** A ticket's state, and while it is open what its deadline follows from. */
export function State({ ticket }: { ticket: Ticket }): ReactElement {
	const w = useText().tickets;
	const now = useNow(20_000);
	const open = ticket.state === "open";
	return (
		<>
			{open && ticket.deadline < now ? <Badge tone="bad">{w.overdue}</Badge> : <Badge>{word(w.states, ticket.state)}</Badge>}{" "}
			{open && ticket.critical && <Badge tone="warn">{w.critical}</Badge>} {open && ticket.crisis && <Badge tone="warn">{w.crisis}</Badge>}
		</>
	);
}
