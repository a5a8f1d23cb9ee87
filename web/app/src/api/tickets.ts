import type { MessageInitShape } from "@bufbuild/protobuf";
import { createClient } from "@connectrpc/connect";
import { DeskService, type Ticket, type TicketEventSchema } from "../gen/tickets_pb";
import { go, href } from "../lib/router";
import { transport } from "./clients";
import { refresh } from "./polled";

export const deskService = createClient(DeskService, transport);

type Event = MessageInitShape<typeof TicketEventSchema>;

/** Has the node sign an event of a ticket. */
export async function writeEvent(event: Event): Promise<Ticket> {
	const ticket = await deskService.write(event);
	await refresh("tickets");
	return ticket;
}

/** Opens a ticket and goes to it. An alert that has a ticket leads to that one. */
export async function openTicket(event: Event): Promise<void> {
	go(href("tickets", (await writeEvent({ ...event, kind: "opened" })).id));
}
