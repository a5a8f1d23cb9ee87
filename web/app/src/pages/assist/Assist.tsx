import { type FormEvent, type ReactElement, useState } from "react";
import { useWhoami } from "../../api/queries";
import type { Room } from "../../gen/assist_pb";
import { useAct } from "../../lib/act";
import { outside } from "../../lib/outside";
import { useTitle } from "../../lib/page";
import { href, useRoute } from "../../lib/router";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Facts } from "../../ui/Facts";
import { Badge, Button, Card, Command, Empty, Fault, Note, PageHead, TextField, Time } from "../../ui/parts";
import { InviteGuest, SaveDevice } from "./dialogs";
import { page } from "./page";
import { assistService, refreshRooms, useRooms } from "./queries";
import { useText } from "./text";

export default function Assist(): ReactElement {
	const w = useText().assist;
	const rooms = useRooms();
	return (
		<div className="page">
			<PageHead title={useTitle(page)} sub={w.sub} />
			<Answer of={rooms}>
				{(list) => (
					<>
						{list.published ? <NewLink /> : <NotPublished />}
						{list.rooms.map((room) => (
							<RoomCard key={room.id} room={room} />
						))}
					</>
				)}
			</Answer>
		</div>
	);
}

function NotPublished(): ReactElement {
	const t = useText();
	return (
		<Card>
			<Empty icon={page.icon} title={t.assist.notPublished} action={<code>warren console publish</code>}>
				<a href="/docs/browsers" target="_blank" rel="noreferrer">
					{t.assist.howToPublish}
				</a>
			</Empty>
		</Card>
	);
}

function NewLink(): ReactElement {
	const w = useText().assist;
	const [reason, setReason] = useState(useRoute().query.get("reason") ?? "");
	const { busy, error, run } = useAct();
	const submit = (e: FormEvent): void => {
		e.preventDefault();
		void run(async () => {
			const room = await assistService.create({ reason: reason.trim() });
			// With noopener the tab gets no copy of the bearer. If the browser blocks it, the card has the link.
			open(room.technicianLink, "_blank", "noopener");
			setReason("");
			await refreshRooms();
		});
	};
	return (
		<Card>
			<form className="stack" onSubmit={submit}>
				<TextField label={w.reason} note={w.reasonNote} value={reason} set={setReason} />
				{error !== null && <Fault error={error} />}
				<div className="bar">
					<Button type="submit" look="main" icon="plus" disabled={busy}>
						{w.create}
					</Button>
				</div>
			</form>
		</Card>
	);
}

function RoomCard({ room }: { room: Room }): ReactElement {
	const t = useText();
	const w = t.assist;
	const admin = useWhoami().data?.admin;
	const [dialog, setDialog] = useState<"invite" | "save">();
	const { busy, error, run } = useAct();
	const { device, state } = room;
	return (
		<Card title={room.id.slice(0, 8)} actions={<Badge tone={state === "ended" ? "off" : "accent"}>{word(w.states, state)}</Badge>}>
			<div className="stack">
				{state === "waiting" && <Command text={room.link} />}
				<Facts
					list={[
						[w.guest, room.guest],
						[t.common.reason, room.reason],
						[w.created, <Time key="created" ms={Number(room.created)} />],
						[w.expires, state === "waiting" && <Time ms={Number(room.expires)} />],
						[w.device, device && [device.model, device.system, device.browser, device.screen].filter(Boolean).join(", ")],
					]}
				/>
				{room.invited && <Note>{w.invited}</Note>}
				{error !== null && <Fault error={error} />}
				<div className="bar">
					{state !== "ended" && (
						<>
							<a className="btn" href={room.technicianLink} target="_blank" rel="noopener noreferrer">
								{w.open}
							</a>
							<Button look="danger" disabled={busy} onClick={() => void run(() => assistService.end({ id: room.id }).then(refreshRooms))}>
								{t.sessions.end}
							</Button>
						</>
					)}
					{!outside && admin && state === "open" && <Button onClick={() => setDialog("invite")}>{w.invite}</Button>}
					{!outside && device && room.row === "" && <Button onClick={() => setDialog("save")}>{w.save}</Button>}
					{!outside && room.row !== "" && <a href={href("register", "components", room.row)}>{w.saved}</a>}
				</div>
			</div>
			{dialog === "invite" && <InviteGuest room={room} close={() => setDialog(undefined)} />}
			{dialog === "save" && <SaveDevice room={room} close={() => setDialog(undefined)} />}
		</Card>
	);
}
