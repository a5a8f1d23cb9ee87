import { type ReactElement, useState } from "react";
import { oversight } from "../api/oversight";
import { useTechnicians, useWhoami } from "../api/queries";
import { useText } from "../text";
import { Confirm, Dialog } from "../ui/Dialog";
import { FormDialog } from "../ui/FormDialog";
import { Await, Button, Note } from "../ui/parts";
import { Select, soleOf } from "../ui/Select";
import { resumeTerminal, type Tab } from "./tabs";

/** Tells the owner who watches, and to whom the terminal is offered. It is part of the bar, since a line of its own would resize the terminal. */
export function Watchers({ tab }: { tab: Tab }): ReactElement | null {
	const t = useText();
	const { state } = tab;
	if (state === undefined || tab.watch === true || tab.phase !== "open" || (state.watchers.length === 0 && state.offeredTo === "")) {
		return null;
	}
	const watched = state.watchers.length > 0 ? t.terminal.watchedBy(state.watchers.join(", ")) : "";
	const offered = state.offeredTo !== "" ? t.terminal.offeredTo(state.offeredTo) : "";
	const text = `${watched} ${offered}`.trim();
	return (
		<bdi className="term-watchers" role="status" title={text}>
			{text}
		</bdi>
	);
}

/** Tells a watcher whose terminal it is, and lets them take an offer. */
export function Watching({ tab }: { tab: Tab }): ReactElement | null {
	const t = useText();
	const me = useWhoami().data?.technician;
	const { state } = tab;
	if (state === undefined || tab.watch !== true || tab.phase !== "open") {
		return null;
	}
	return (
		<div className="term-watching small" role="status">
			<bdi>{t.terminal.watchingOf(state.owner)}</bdi>
			{state.offeredTo !== "" && <bdi>{t.terminal.offeredTo(state.offeredTo)}</bdi>}
			{(state.offeredTo === me || state.owner === me) && (
				<Button slim onClick={() => resumeTerminal({ ...tab, watch: false })}>
					{t.terminal.takeOver}
				</Button>
			)}
		</div>
	);
}

/** Naming the owner withdraws an offer. The device announces the result. */
async function offer(tab: Tab, to: string): Promise<void> {
	await oversight.handOver({ device: tab.device, terminal: tab.terminal, to });
}

/** The owner's button that offers a terminal to a colleague, or withdraws the offer. Nothing where the device cannot do that. */
export function HandOver({ tab }: { tab: Tab }): ReactElement | null {
	const t = useText();
	const [dialog, setDialog] = useState<"offer" | "withdraw">();
	const { state } = tab;
	if (state === undefined || tab.watch === true || tab.phase !== "open") {
		return null;
	}
	const label = state.offeredTo === "" ? t.terminal.handOver : t.terminal.withdraw;
	const close = (): void => setDialog(undefined);
	return (
		<>
			<Button look="plain" slim icon="invites" onClick={() => setDialog(state.offeredTo === "" ? "offer" : "withdraw")}>
				{label}
			</Button>
			{dialog === "offer" && <ChooseColleague tab={tab} close={close} />}
			<Confirm open={dialog === "withdraw"} close={close} title={t.terminal.withdraw} verb={t.terminal.withdraw} act={() => offer(tab, state.owner)}>
				<p>{t.terminal.withdrawWhat}</p>
			</Confirm>
		</>
	);
}

function ChooseColleague({ tab, close }: { tab: Tab; close: () => void }): ReactElement {
	const t = useText();
	const technicians = useTechnicians();
	const names = (technicians.data ?? []).filter((one) => !one.revoked && one.name !== tab.state?.owner).map((one) => one.name);
	const [chosen, setChosen] = useState<string>();
	const to = chosen ?? soleOf(names);
	const title = t.terminal.handOverTitle(tab.name);
	if (names.length === 0) {
		return (
			<Dialog open close={close} title={title}>
				<Await query={technicians}>{() => <Note>{t.terminal.noColleagues}</Note>}</Await>
			</Dialog>
		);
	}
	return (
		<FormDialog close={close} title={title} verb={t.terminal.handOver} submit={async () => offer(tab, to ?? "")}>
			<p>{t.terminal.handOverWhat}</p>
			<Select label={t.terminal.colleague} note={t.terminal.colleagueNote(tab.osUser)} value={to} set={setChosen} options={names.map((name) => [name, name])} />
		</FormDialog>
	);
}
