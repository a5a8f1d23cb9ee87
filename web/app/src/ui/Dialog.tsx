import { Dialog as Radix } from "radix-ui";
import { type ReactElement, type ReactNode, useEffect, useRef, useState } from "react";
import { useAct } from "../lib/act";
import { focusAlong, isFocusLost, type Trail, trailOf } from "../lib/focus";
import { guardNavigation } from "../lib/router";
import { useStore } from "../lib/store";
import { type Entry, stranded, Typing } from "../lib/typed";
import { useText } from "../text";
import { Button, Copy, Fault, Field, TextField } from "./parts";

/** Gives the focus back to what had it, unless something else has taken it: Radix does so for triggers of its own alone. */
export function useFocusBack(open: boolean): (e: Event) => void {
	const was = useRef(false);
	const before = useRef<Trail>([]);
	if (open !== was.current) {
		was.current = open;
		if (open) {
			// By the next effect a field of the dialog's has it.
			before.current = trailOf(document.activeElement);
		}
	}
	return (e) => {
		e.preventDefault();
		if (isFocusLost()) {
			focusAlong(before.current);
		}
	};
}

interface DialogProps {
	open: boolean;
	close: () => void;
	title: ReactNode;
	children: ReactNode;
	footer?: ReactNode;
	className?: string;
	/** Only its buttons close it: it shows what cannot be shown again. */
	sticky?: boolean;
	/** What was typed has been used, or is not worth keeping. */
	disposable?: boolean;
	/** Unsaved text that is in no input or textarea, such as an editor's. */
	unsaved?: Entry[];
}

/**
 * A dialog that keeps the focus and gives it back. Radix's own overlay locks
 * the scroll by an inline style sheet, which the policy of the pages forbids,
 * so the veil is ours; the page behind scrolls inside a box of its own.
 *
 * Once something is typed into it, only the buttons that its caller has given it close it without a
 * question. If it vanishes by itself, Stranded shows the text.
 */
export function Dialog(props: DialogProps): ReactElement | null {
	const focusBack = useFocusBack(props.open);
	return props.open ? <OpenDialog {...props} focusBack={focusBack} /> : null;
}

function OpenDialog(props: DialogProps & { focusBack: (e: Event) => void }): ReactElement {
	const t = useText();
	const heading = useRef<HTMLHeadingElement>(null);
	const [typing] = useState(() => new Typing());
	const [question, setQuestion] = useState<{ leave: () => void; focused: Element | null }>();
	const discarded = useRef(false);
	const newest = useRef({ props, title: "" });
	useEffect(() => {
		newest.current = { props, title: heading.current?.textContent ?? "" };
	});

	const unsaved = (): Entry[] => {
		const { disposable, unsaved: others = [] } = newest.current.props;
		return disposable || discarded.current ? [] : [...typing.entries(), ...others];
	};
	const ask = (leave: () => void): void => setQuestion((asked) => ({ leave, focused: asked?.focused ?? document.activeElement }));
	useEffect(() => {
		const wouldLoseText = (): boolean => !typing.isClosing && unsaved().length > 0;
		const endGuard = guardNavigation({ holds: wouldLoseText, ask });
		return () => {
			endGuard();
			if (wouldLoseText()) {
				stranded.set([...stranded.get(), { title: newest.current.title, entries: unsaved() }]);
			}
		};
	}, []); // all that they use is kept in refs

	const keep = (): void => {
		(question?.focused as HTMLElement | null | undefined)?.focus();
		setQuestion(undefined);
	};
	const discard = (): void => {
		discarded.current = true;
		setQuestion(undefined);
		question?.leave();
	};
	const noteInput = (field: EventTarget): void => {
		discarded.current = false; // the dialog may have outlasted a change of address
		setQuestion(undefined);
		typing.noteInput(field);
	};
	const stay = props.sticky ? (e: Event) => e.preventDefault() : undefined;
	// React also passes on the events of a dialog that was opened from this one.
	const isOwn = (e: { currentTarget: Element; target: EventTarget }): boolean => e.currentTarget.contains(e.target as Node);
	return (
		<Radix.Root open onOpenChange={() => (unsaved().length > 0 ? ask(() => newest.current.props.close()) : props.close())}>
			<Radix.Portal>
				<div className="veil" />
				<Radix.Content
					className={`dialog ${props.className ?? ""}`}
					aria-describedby={undefined}
					onCloseAutoFocus={props.focusBack}
					onInteractOutside={stay}
					onEscapeKeyDown={question ? (e) => (e.preventDefault(), keep()) : stay}
					onInputCapture={(e) => isOwn(e) && noteInput(e.target)}
					onClickCapture={(e) => (e.target as Element).closest("button:not(.stays)") && void typing.notePress()}
					onSubmitCapture={() => void typing.notePress()}
				>
					<header>
						<Radix.Title asChild>
							<h2 ref={heading}>{props.title}</h2>
						</Radix.Title>
						<Radix.Close asChild>
							<Button look="plain" slim icon="close" className="stays" aria-label={t.common.close} />
						</Radix.Close>
					</header>
					<div className="body">{props.children}</div>
					{question && (
						<div className="discard" role="alert">
							<strong className="grow">{t.typed.question}</strong>
							<Button className="stays" onClick={keep} autoFocus>
								{t.typed.keep}
							</Button>
							<Button look="danger" onClick={discard}>
								{t.typed.discard}
							</Button>
						</div>
					)}
					{props.footer !== undefined && <footer>{props.footer}</footer>}
				</Radix.Content>
			</Radix.Portal>
		</Radix.Root>
	);
}

/** Shows what was typed into a dialog that has vanished by itself, until somebody discards it. */
export function Stranded(): ReactElement | undefined {
	const t = useText();
	const [first, ...rest] = useStore(stranded);
	const discard = (): void => stranded.set(rest);
	return (
		first && (
			<Dialog open sticky close={discard} title={t.typed.stranded} footer={<Button onClick={discard}>{t.typed.discard}</Button>}>
				<p>
					<bdi>{t.typed.strandedWhat(first.title)}</bdi>
				</p>
				{first.entries.map(({ label, text, masked }, i) => (
					<Field key={i} label={label}>
						{(id) => (
							<div className="bar">
								{masked ? <input id={id} className="input grow" type="password" readOnly value={text} /> : <textarea id={id} className="input grow" readOnly value={text} />}
								<Copy text={text} />
							</div>
						)}
					</Field>
				))}
			</Dialog>
		)
	);
}

/**
 * Asks before something is done, for a reason too where there has to be one,
 * does it, and stays open where it failed.
 */
export function Confirm(props: {
	open: boolean;
	close: () => void;
	title: string;
	verb: string;
	/** In place of "Cancel", where that is what is done. */
	keep?: string;
	danger?: boolean;
	reasoned?: boolean;
	/** A button for a milder choice. */
	instead?: ReactNode;
	act: (reason: string) => Promise<unknown>;
	children: ReactNode;
}): ReactElement {
	const t = useText();
	const { busy, error, run, forget } = useAct();
	const [text, setText] = useState("");
	const reason = text.trim();
	return (
		<Dialog
			open={props.open}
			close={() => {
				forget();
				props.close();
			}}
			title={props.title}
			footer={
				<>
					<Button onClick={props.close}>{props.keep ?? t.common.cancel}</Button>
					{props.instead}
					<Button
						look={props.danger ? "danger-main" : "main"}
						disabled={busy || (props.reasoned && reason === "")}
						onClick={() => void run(() => props.act(reason).then(props.close))}
					>
						{props.verb}
					</Button>
				</>
			}
		>
			{props.children}
			{props.reasoned && <TextField label={t.common.reason} note={t.common.reasonNote} value={text} set={setText} spellCheck autoFocus />}
			{error !== null && <Fault error={error} />}
		</Dialog>
	);
}
