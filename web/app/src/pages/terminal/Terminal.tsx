import { Tabs } from "radix-ui";
import { type FormEvent, type ReactElement, useMemo, useState } from "react";
import { useSitesOf } from "../../api/ofCustomer";
import { useDevices, useHeldTerminals, useShells, useWhoami } from "../../api/queries";
import { belongsTo, useCustomer } from "../../lib/customer";
import { fold } from "../../lib/filter";
import { outside } from "../../lib/outside";
import { useStore } from "../../lib/store";
import { hostName } from "../../site/model";
import { Resumable, useResume } from "../../term/Resumable";
import { endShell } from "../../term/shell";
import { activeTerminal, addTab, dropTab, type Tab, terminals } from "../../term/tabs";
import { TerminalView } from "../../term/View";
import { Confirm, Dialog } from "../../ui/Dialog";
import { Button, Dot, Empty, Field, Name, type Tone } from "../../ui/parts";
import { UserField } from "../../ui/UserField";
import { useText } from "./text";

const tones: Record<Tab["phase"], Tone> = { detached: "off", connecting: "warn", open: "ok", lost: "bad", ended: "off" };

/** Tabs of one device are told apart by their users, and those of one user by numbers. */
function tabName(tab: Tab, tabs: Tab[]): string {
	const ofDevice = tabs.filter((other) => other.name === tab.name);
	const ofUser = ofDevice.filter((other) => other.osUser === tab.osUser);
	const user = ofUser.length < ofDevice.length && tab.osUser !== "" ? ` (${tab.osUser})` : "";
	return tab.name + user + (ofUser.indexOf(tab) > 0 ? ` ${ofUser.indexOf(tab) + 1}` : "");
}

export default function Terminal(): ReactElement {
	const t = useText();
	const tabs = useStore(terminals);
	const active = useStore(activeTerminal);
	const [opening, setOpening] = useState(false);
	const [closing, setClosing] = useState<Tab>();
	const shown = tabs.find((tab) => tab.key === active) ?? tabs[0];
	const phases = {
		detached: t.terminal.detached,
		connecting: t.terminal.connecting,
		open: t.terminal.open_,
		lost: t.terminal.lost,
		ended: t.terminal.ended,
	};
	const close = (tab: Tab): void => {
		if (tab.watch !== true && (tab.phase === "open" || (tab.terminal !== "" && tab.phase !== "ended"))) {
			setClosing(tab);
		} else {
			dropTab(tab.key);
		}
	};
	return (
		<div className="term-page">
			<h1 className="only-read">{t.terminal.title}</h1>
			{tabs.length === 0 || shown === undefined ? (
				<div className="term-none">
					<Empty
						icon="terminal"
						title={t.terminal.empty}
						action={
							<Button look="main" icon="plus" onClick={() => setOpening(true)}>
								{t.terminal.new}
							</Button>
						}
					>
						{outside ? t.terminal.emptyHintOutside : t.terminal.emptyHint}
					</Empty>
					<Resumable />
				</div>
			) : (
				<Tabs.Root
					className="term-page"
					value={shown.key}
					onValueChange={(key) => activeTerminal.set(key)}
					activationMode="manual"
				>
					<div className="term-tabs">
						<Tabs.List className="tabs" aria-label={t.terminal.tabs}>
							{tabs.map((tab) => (
								<Tabs.Trigger key={tab.key} value={tab.key}>
									<Dot tone={tones[tab.phase]} label={phases[tab.phase]} />
									<Name>{tabName(tab, tabs)}</Name>
								</Tabs.Trigger>
							))}
						</Tabs.List>
						<Button look="plain" slim icon="plus" aria-label={t.terminal.new} onClick={() => setOpening(true)} />
						<Button
							look="plain"
							slim
							icon="close"
							aria-label={t.terminal.closeTab(shown.name)}
							onClick={() => close(shown)}
						/>
					</div>
					<Offers />
					<Tabs.Content value={shown.key} className="term-page" tabIndex={-1}>
						<TerminalView key={shown.key} tab={shown} />
					</Tabs.Content>
				</Tabs.Root>
			)}
			<OpenDialog open={opening} close={() => setOpening(false)} />
			{closing && (
				<Confirm
					open
					close={() => setClosing(undefined)}
					title={t.terminal.closeTitle(closing.name)}
					verb={t.terminal.closeVerb}
					danger
					instead={closing.terminal !== "" && <Button onClick={() => (dropTab(closing.key), setClosing(undefined))}>{t.terminal.detach}</Button>}
					act={() => endShell(closing)}
				>
					<p>{closing.terminal === "" ? t.terminal.closeWhat : t.terminal.closeOrDetach}</p>
				</Confirm>
			)}
		</div>
	);
}

/** The terminals that colleagues offer to hand over, above the open ones. */
function Offers(): ReactElement[] {
	const t = useText();
	const resume = useResume();
	const tabs = useStore(terminals);
	const offered = useHeldTerminals("").data?.terminals.filter((h) => h.offered && !tabs.some((tab) => tab.terminal === h.id)) ?? [];
	return offered.map((h) => (
		<div key={`${h.device} ${h.id}`} className="banner" role="status">
			<Name className="whole">{`${h.device}: ${t.resumable.offered(h.technician)}`}</Name>
			<Button slim onClick={() => resume(h)}>
				{t.terminal.takeOver}
			</Button>
		</div>
	));
}

function OpenDialog({ open, close }: { open: boolean; close: () => void }): ReactElement {
	const t = useText();
	// Without tabs, the page itself lists the terminals to resume.
	const hasTabs = useStore(terminals).length > 0;
	return (
		<Dialog open={open} close={close} title={t.terminal.new}>
			<OpenForm opened={close} />
			{hasTabs && <Resumable resumed={close} />}
		</Dialog>
	);
}

function OpenForm({ opened }: { opened: () => void }): ReactElement {
	const t = useText();
	const self = useWhoami().data?.node;
	const devices = useDevices().data;
	const shells = useShells();
	const code = useCustomer();
	const sites = useSitesOf(code);
	const [device, setDevice] = useState("");
	const [user, setUser] = useState("");
	const choices = useMemo(
		() =>
			[
				...(devices ?? []).filter((d) => d.online && !d.revoked && d.role !== "client" && d.id !== self && !(d.monitored && !shells.has(d.id)) && belongsTo(code, d.customer)),
				...sites.flatMap((s) => s.hosts.map((h) => ({ id: hostName(s, h), name: hostName(s, h) }))),
			].sort((a, b) => a.name.localeCompare(b.name)),
		[devices, sites, shells, self, code],
	);
	const typed = fold(device.trim());
	const found = choices.find((d) => d.name === typed || d.id === typed);
	const isUnknown = typed !== "" && !choices.some((d) => d.name.includes(typed) || d.id === typed);
	const submit = (e: FormEvent): void => {
		e.preventDefault();
		if (found !== undefined) {
			addTab(found.id, found.name, user.trim());
			opened();
		}
	};
	return (
		<form className="stack" onSubmit={submit}>
			<Field label={t.terminal.device} note={isUnknown || choices.length === 0 ? t.terminal.noSuchDevice : undefined}>
				{(id, noteId) => (
					<>
						<input
							id={id}
							aria-describedby={noteId}
							className="input"
							list={`${id}-list`}
							value={device}
							onChange={(e) => setDevice(e.target.value)}
							placeholder={t.terminal.choose}
							autoComplete="off"
							autoCapitalize="none"
							autoFocus
						/>
						<datalist id={`${id}-list`}>
							{choices.slice(0, 500).map((d) => (
								<option key={d.id} value={d.name} />
							))}
						</datalist>
					</>
				)}
			</Field>
			<UserField device={typed} verb="shell" user={user} set={setUser} />
			<Button type="submit" look="main" disabled={found === undefined}>
				{t.terminal.open}
			</Button>
		</form>
	);
}
