import { type ReactElement, type ReactNode, useId } from "react";
import { useAct } from "../lib/act";
import { useText } from "../text";
import { Dialog } from "./Dialog";
import { Button, Fault } from "./parts";

/** A dialog with fields. Enter submits it, and it stays open where that fails. */
export function FormDialog(props: {
	title: string;
	verb: string;
	close: () => void;
	submit: () => Promise<unknown>;
	/** What has to be seen first is not there yet. */
	waiting?: boolean;
	/** As in Dialog. */
	disposable?: boolean;
	children: ReactNode;
}): ReactElement {
	const t = useText();
	const id = useId();
	const { busy, error, run } = useAct();
	return (
		<Dialog
			open
			close={props.close}
			title={props.title}
			disposable={props.disposable}
			footer={
				<>
					<Button onClick={props.close}>{t.common.cancel}</Button>
					<Button look="main" type="submit" form={id} disabled={busy || props.waiting}>
						{props.verb}
					</Button>
				</>
			}
		>
			<form
				id={id}
				className="stack"
				onSubmit={(e) => {
					e.preventDefault();
					void run(() => props.submit().then(props.close));
				}}
			>
				{props.children}
				{error !== null && <Fault error={error} />}
			</form>
		</Dialog>
	);
}
