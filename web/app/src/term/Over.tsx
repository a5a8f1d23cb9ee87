import { type ReactElement, useState } from "react";
import { useText } from "../text";
import { errorLine } from "../text/error";
import { saidOf } from "../text/said";
import { Button } from "../ui/parts";
import { asksForUser, Refusal, UserField } from "../ui/UserField";
import { Rescue } from "./Rescue";
import type { Shell } from "./shell";
import { addTab, dropTab, resumeTerminal, type Tab } from "./tabs";

/** Says why a terminal is not connected, and what happens next. */
export function Over({ tab, shell }: { tab: Tab; shell: Shell }): ReactElement | null {
	const t = useText();
	const { problem } = tab;
	const held = tab.terminal !== "";
	const act = (what: "open" | "hurry" | "discardUnsent") => (): void => {
		shell.link[what]();
		shell.term.focus();
	};
	const isSilent = ["device-offline", "device-silent"].includes(problem?.said?.code ?? "");
	const rescue = isSilent && tab.via === undefined && (
		<Rescue device={tab.device} open={(via) => (held ? resumeTerminal({ ...tab, via }) : reopen({ ...tab, via }, tab.user))} />
	);
	switch (tab.phase) {
		case "connecting":
			return held ? (
				<div className="term-over" role="status">
					{t.terminal.resuming}
				</div>
			) : null;
		case "lost":
			return (
				<div className="term-over" role="status">
					<div>
						<strong>{t.terminal.retrying}</strong>{" "}
						<bdi>{problem === undefined ? t.terminal.noNode : errorLine(problem, t)}</bdi>
						{tab.osUser !== "" && tab.watch !== true && <div className="small dim">{held ? t.terminal.inputWaits : t.terminal.notHeld}</div>}
						{rescue}
					</div>
					{tab.unsent && (
						<Button slim onClick={act("discardUnsent")}>
							{t.terminal.discard}
						</Button>
					)}
					<Button slim icon="refresh" onClick={act("hurry")}>
						{t.terminal.tryNow}
					</Button>
				</div>
			);
		case "ended":
			if (problem?.said?.code === "terminal-handed-over") {
				return (
					<div className="term-over" role="status">
						<div>
							<bdi>{saidOf(problem.said, t)?.join(" ")}</bdi>
						</div>
						<Button slim onClick={() => resumeTerminal({ ...tab, watch: true })}>
							{t.terminal.watch}
						</Button>
					</div>
				);
			}
			return (
				<div className="term-over" role="status">
					{problem !== undefined ? (
						<div className="stack">
							{held && problem.said?.code === "no-grant-user" ? (
								<bdi>{t.terminal.noGrantAs(tab.osUser)}</bdi>
							) : (
								<Refusal problem={problem} device={tab.device} verb="shell" choose={(user) => reopen(tab, user)} />
							)}
							{tab.osUser === "" && ["denied", "not found"].includes(problem.kind) && <AsAnother tab={tab} />}
							{rescue}
						</div>
					) : (
						<div>
							{t.terminal.ended}
							{tab.exit && ` · ${tab.exit.signal !== "" ? t.terminal.signal(tab.exit.signal) : t.terminal.exit(tab.exit.code)}`}
						</div>
					)}
					{(tab.watch === true ? held : problem === undefined || !asksForUser(problem)) && (
						<Button slim icon="refresh" onClick={act("open")}>
							{held && tab.watch !== true ? t.terminal.resumeHere : t.terminal.reconnect}
						</Button>
					)}
				</div>
			);
		default:
			return null;
	}
}

function reopen(tab: Tab, user: string): void {
	dropTab(tab.key);
	addTab(tab.device, tab.name, user, { via: tab.via, reason: tab.reason });
}

/** Another user may be let in where this one is not. */
function AsAnother({ tab }: { tab: Tab }): ReactElement {
	const t = useText();
	const [user, setUser] = useState(tab.user);
	return (
		<form className="bar" onSubmit={(e) => (e.preventDefault(), reopen(tab, user.trim()))}>
			<UserField device={tab.device} required={tab.user === ""} user={user} set={setUser} />
			<Button type="submit" slim disabled={user.trim() === tab.user}>
				{t.terminal.open}
			</Button>
		</form>
	);
}
