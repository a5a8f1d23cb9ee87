import { type ReactElement, useEffect, useRef, useState } from "react";
import { Desk, type Shown, type Verb } from "../../desk/desk";
import { Drop } from "../../files/Drop";
import { changeQuery, href } from "../../lib/router";
import { kept } from "../../lib/settings";
import { createStore, useStore } from "../../lib/store";
import { hostPage } from "../../site/model";
import { Bar } from "./Bar";
import { Offer } from "./Offer";
import { Over } from "./Over";
import { useText } from "./text";

const none = createStore<Shown | undefined>(undefined);

/** A desktop: the bar, and the picture. Leaving the page ends the session. */
export function DesktopView(props: {
	device: string;
	name: string;
	verb: Verb;
	display: string;
	/** For which verbs somebody at the device is asked. */
	consent: Verb[];
	/** Why, where that was said already. */
	reason: string | undefined;
	isMac: boolean;
}): ReactElement {
	const t = useText();
	const box = useRef<HTMLDivElement>(null);
	const [desk, setDesk] = useState<Desk>();
	const shown = useStore<Shown | undefined>(desk?.shown ?? none);
	const consent = useRef(props.consent);
	consent.current = props.consent;
	// Outlives a desktop: the next display is asked for with the same reason.
	const reason = useRef(props.reason);
	reason.current = shown?.reason ?? reason.current;
	const firstVerb = useRef(props.verb);
	firstVerb.current = props.verb;

	useEffect(() => {
		const parent = box.current;
		if (parent === null) {
			return;
		}
		const asks = (verb: Verb): boolean => consent.current.includes(verb);
		const d = new Desk(props.device, props.display, firstVerb.current, asks, reason.current, t.desk.keys(props.name), parent);
		d.mapCommand(!props.isMac && kept("command-key") !== "super");
		setDesk(d);
		const watch = new ResizeObserver(() => d.measure());
		watch.observe(parent);
		return () => {
			watch.disconnect();
			setDesk(undefined);
			d.dispose();
		};
		// Only another device, or display, is another desktop.
	}, [props.device, props.display]);

	useEffect(() => {
		// One that has just been replaced is no longer on the page.
		if (desk?.host.isConnected === true && desk.shown.get().verb !== props.verb) {
			desk.as(props.verb);
		}
	}, [desk, props.verb]);

	const open = shown?.phase === "open";
	useEffect(() => {
		if (open) {
			desk?.hands.focus();
		}
	}, [desk, open]);

	// All displays share one step of the browser's history, or Back could take control again.
	const choose = (display: string): void => changeQuery({ display });

	return (
		<div className="desk-page">
			<h1 className="only-read">{t.desk.of(props.name)}</h1>
			{desk !== undefined && shown !== undefined && (
				<Bar
					desk={desk}
					shown={shown}
					device={props.device}
					name={props.name}
					back={hostPage(props.device) ?? href("devices", props.device)}
					choose={choose}
				/>
			)}
			<div className={`desk-view ${shown?.ready === undefined ? "blank" : open ? "" : "stale"}`} ref={box}>
				<Drop device={props.device} name={props.name} owner={open ? shown.ready?.owner : undefined} />
				{desk !== undefined && shown !== undefined && (
					<>
						<Over desk={desk} shown={shown} choose={choose} />
						<Offer desk={desk} copied={shown.copied} />
					</>
				)}
			</div>
		</div>
	);
}
