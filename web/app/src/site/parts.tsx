import { type ReactElement, type ReactNode, useMemo, useState } from "react";
import { useStatus, useWhoami } from "../api/queries";
import { Haystack } from "../lib/filter";
import { manages } from "../lib/manages";
import { outageIn } from "../lib/outage";
import { go, href } from "../lib/router";
import { useText } from "../text";
import { word } from "../text/word";
import type { IconName } from "../ui/Icon";
import { type Cell, List } from "../ui/List";
import { More } from "../ui/More";
import { Badge, Button, Command, Name, Note, Search } from "../ui/parts";
import { toneOfState } from "./model";

export function StateBadge({ state }: { state: string }): ReactElement {
	return <Badge tone={toneOfState(state)}>{word(useText().sites.states, state)}</Badge>;
}

export function Tags({ tags }: { tags: string[] }): ReactElement {
	return (
		<span className="tags">
			{tags.map((tag) => (
				<Badge key={tag}>
					<Name>{tag}</Name>
				</Badge>
			))}
		</span>
	);
}

/** Begins a signed change. Admins see it, and the managers of customer if that is given. It waits for the controllers. */
export function EditButton(props: { customer?: string; icon?: IconName; label?: string; disabled?: boolean; onClick: () => void; children?: ReactNode }): ReactElement | null {
	const who = useWhoami().data;
	const outage = outageIn(useStatus().data?.problems);
	const { customer = "", label, disabled, ...rest } = props;
	return manages(who, customer) ? <Button slim look={label === undefined ? undefined : "plain"} aria-label={label} disabled={disabled || outage !== undefined} {...rest} /> : null;
}

export function InviteGateway(): ReactElement {
	return (
		<div>
			<Button icon="plus" onClick={() => go("#/invites?make=gateway")}>
				{useText().sites.inviteGateway}
			</Button>
		</div>
	);
}

/** The line that the policy lacks. */
export function MissingGrant({ what, grant }: { what: string; grant: string }): ReactElement {
	const t = useText();
	const admin = useWhoami().data?.admin;
	return (
		<Note tone="warn">
			{what} {admin ? <a href={href("access")}>{t.device.openPolicy}</a> : t.overview.askAdmin}
			{admin && (
				<div className="gap-top">
					<Command text={grant} />
				</div>
			)}
		</Note>
	);
}

const firstRows = 12;

/** A list that gets a filter when it is long. */
export function Rows<T extends object>(props: {
	rows: T[];
	id: (row: T) => string;
	words: (row: T) => string;
	cells: Cell<T>[];
	filter: string;
	empty: string | ReactElement;
	/** The filter that a long list begins with. */
	initial?: string;
}): ReactElement {
	const t = useText();
	const [text, setText] = useState(props.rows.length > firstRows ? (props.initial ?? "") : "");
	const [haystack] = useState(() => new Haystack(props.words));
	const rows = useMemo(() => props.rows.filter(haystack.matcher(text)), [props.rows, haystack, text]);
	if (props.rows.length === 0) {
		return typeof props.empty === "string" ? <p className="pad dim">{props.empty}</p> : props.empty;
	}
	return (
		<>
			{(props.rows.length > firstRows || text !== "") && (
				<div className="site-filter">
					<Search value={text} set={setText} label={props.filter} />
				</div>
			)}
			{rows.length === 0 ? (
				<p className="pad dim">{t.common.noMatch}</p>
			) : (
				<More rows={rows} first={firstRows}>
					{(shown) => <List rows={shown} id={props.id} cells={props.cells} />}
				</More>
			)}
		</>
	);
}
