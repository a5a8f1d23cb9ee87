import { type ReactElement, useEffect, useRef, useState } from "react";
import { Drop } from "../files/Drop";
import { outside } from "../lib/outside";
import { useStore } from "../lib/store";
import { millis } from "../lib/time";
import { useText } from "../text";
import { Confirm } from "../ui/Dialog";
import { pathWord } from "../ui/Path";
import { Badge, Button, Name } from "../ui/parts";
import { say } from "../ui/toast";
import { HandOver, Watchers, Watching } from "./Colleagues";
import { localEchoEnabled } from "./localEcho";
import { Over } from "./Over";
import { type Shell, shellOf } from "./shell";
import { TouchKeys } from "./TouchKeys";
import type { Tab } from "./tabs";

/** The bar above a terminal, and the terminal. */
export function TerminalView({ tab }: { tab: Tab }): ReactElement {
	const t = useText();
	const box = useRef<HTMLDivElement>(null);
	const [shell, setShell] = useState<Shell>();
	const [finding, setFinding] = useState(false);
	const [paste, setPaste] = useState("");

	useEffect(() => {
		const parent = box.current;
		if (parent === null) {
			return;
		}
		const s = shellOf(tab, t.terminal, t.terminal.screen(tab.name));
		setShell(s);
		s.attach(parent);
		s.term.focus();
		const watch = new ResizeObserver(() => s.measure());
		watch.observe(parent);
		// Lines run as they arrive where the program takes a paste for typing.
		const pasted = (e: ClipboardEvent): void => {
			const text = e.clipboardData?.getData("text/plain") ?? "";
			if (tab.watch !== true && risky(text, s)) {
				e.preventDefault();
				e.stopPropagation();
				setPaste(text);
			}
		};
		const keys = (e: KeyboardEvent): void => {
			if (e.ctrlKey && e.shiftKey && e.key.toLowerCase() === "f") {
				e.preventDefault();
				setFinding(true);
			}
		};
		parent.addEventListener("paste", pasted, true);
		parent.addEventListener("keydown", keys);
		return () => {
			watch.disconnect();
			parent.removeEventListener("paste", pasted, true);
			parent.removeEventListener("keydown", keys);
			s.detach();
		};
		// A terminal outlives its tab's changes: only another tab is another terminal.
	}, [tab.key]);

	const pasteNow = async (): Promise<void> => {
		let text: string;
		try {
			text = await navigator.clipboard.readText();
		} catch {
			say(t.terminal.refusedPaste);
			shell?.term.focus();
			return;
		}
		shell?.term.focus();
		if (shell !== undefined && risky(text, shell)) {
			setPaste(text);
		} else if (text !== "") {
			shell?.term.paste(text);
		}
	};
	return (
		<>
			<div className="term-bar">
				<div className="say small">
					<strong>
						<Name>{tab.name}</Name>
					</strong>
					{tab.osUser !== "" && (
						<span className="dim">
							<Name>{t.terminal.as(tab.osUser)}</Name>
						</span>
					)}
					{tab.recorded && <Badge tone="bad">{t.common.recorded}</Badge>}
					<Watchers tab={tab} />
					{tab.path !== undefined && tab.path.kind !== "" && (
						<span className="dim hide-s">
							{pathWord(tab.path.kind, t)}
							{tab.path.via !== "" && ` ${t.path.via(tab.path.via)}`}
							{tab.path.rttMs > 0 && ` · ${millis(tab.path.rttMs, t.common.decimal)}`}
						</span>
					)}
				</div>
				{finding && shell !== undefined ? (
					<Find shell={shell} close={() => (setFinding(false), shell.term.focus())} />
				) : (
					<Button look="plain" slim icon="search" aria-label={`${t.terminal.find} (Ctrl+Shift+F)`} onClick={() => setFinding(true)} />
				)}
				<Button look="plain" slim icon="copy" aria-label={t.terminal.copy} onClick={() => shell?.copy()} />
				{tab.watch !== true && <Button look="plain" slim icon="paste" aria-label={t.terminal.paste} onClick={() => void pasteNow()} />}
				{tab.watch !== true && <LocalEchoSwitch shell={shell} />}
				{!outside && <HandOver tab={tab} />}
			</div>
			<Watching tab={tab} />
			<div className="term-view" ref={box}>
				{tab.watch !== true && !outside && <Drop device={tab.device} name={tab.name} user={tab.user} />}
				{shell !== undefined && <Over tab={tab} shell={shell} />}
			</div>
			{tab.watch !== true && shell !== undefined && <TouchKeys shell={shell} confirmPaste={setPaste} />}
			<Confirm
				open={paste !== ""}
				close={() => setPaste("")}
				title={t.terminal.pasteLines(paste.trimEnd().split(/\r\n|\r|\n/).length)}
				verb={t.terminal.pasteVerb}
				act={async () => shell?.term.paste(paste)}
			>
				<p>{t.terminal.pasteWhat}</p>
				<pre className="pasted">{paste.slice(0, 2000)}</pre>
			</Confirm>
		</>
	);
}

function LocalEchoSwitch({ shell }: { shell: Shell | undefined }): ReactElement {
	const t = useText();
	const enabled = useStore(localEchoEnabled);
	const toggle = (): void => {
		localEchoEnabled.set(!enabled);
		say(enabled ? t.terminal.localEchoOff : t.terminal.localEchoOn);
		shell?.term.focus();
	};
	return <Button look="plain" slim icon="gauge" aria-label={t.terminal.localEcho} aria-pressed={enabled} onClick={toggle} />;
}

function risky(text: string, shell: Shell): boolean {
	return /[\r\n]/.test(text.trimEnd()) && !shell.term.modes.bracketedPasteMode;
}

function Find({ shell, close }: { shell: Shell; close: () => void }): ReactElement {
	const t = useText();
	const [text, setText] = useState("");
	return (
		<form
			className="bar"
			role="search"
			onSubmit={(e) => (e.preventDefault(), shell.find.findPrevious(text))}
			onKeyDown={(e) => e.key === "Escape" && close()}
		>
			<input
				className="input"
				aria-label={t.terminal.find}
				placeholder={t.terminal.find}
				value={text}
				onChange={(e) => {
					setText(e.target.value);
					shell.find.findPrevious(e.target.value, { incremental: true });
				}}
				autoFocus
			/>
			<Button look="plain" slim icon="up" aria-label={t.terminal.findPrevious} onClick={() => shell.find.findPrevious(text)} />
			<Button look="plain" slim icon="down" aria-label={t.terminal.findNext} onClick={() => shell.find.findNext(text)} />
			<Button look="plain" slim icon="close" aria-label={t.common.close} onClick={close} />
		</form>
	);
}
