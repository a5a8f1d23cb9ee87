import { createClient } from "@connectrpc/connect";
import { Fragment, type ReactElement, useState } from "react";
import { transport } from "../../api/clients";
import { useCustomerNames } from "../../api/customers";
import { rowHref, useRegister } from "../../api/register";
import { type ContinuityPlan, ContinuityService, type Gap, type Section } from "../../gen/continuity_pb";
import { useAct } from "../../lib/act";
import { useCustomer } from "../../lib/customer";
import { download } from "../../lib/download";
import { useTitle } from "../../lib/page";
import { href } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { locale } from "../../lib/time";
import { RegisterAnswer } from "../../ui/Freshness";
import { type Cell, List } from "../../ui/List";
import { Button, Card, Fault, Note, PageHead, withBreaks } from "../../ui/parts";
import { page } from "./page";
import { useText } from "./text";
import "../../styles/continuity.css";

const continuity = createClient(ContinuityService, transport);

export default function Continuity(): ReactElement {
	const customer = useCustomer();
	return <Plan key={customer} customer={customer} />;
}

function Plan({ customer }: { customer: string }): ReactElement {
	const w = useText().continuity;
	const language = useLanguage();
	const [site, setSite] = useState("");
	const { busy, error, run } = useAct();
	const request = { customer, site, language };
	const answer = useRegister<ContinuityPlan & { freshness?: undefined }>(["continuity", request], (call) => continuity.get(request, call), { every: 60_000, keep: true });
	const sites = answer.data?.sites ?? [];
	const save = async (): Promise<void> => {
		const { report } = await continuity.get({ ...request, format: "html" });
		if (report) {
			download(report.filename, report.content);
		}
	};
	return (
		<div className="page continuity">
			<PageHead
				title={[useTitle(page), site].filter(Boolean).join(" · ")}
				sub={w.sub}
				actions={
					answer.data && (
						<>
							{sites.length > 1 && (
								<select className="input" aria-label={w.site} value={site} onChange={(e) => setSite(e.target.value)}>
									<option value="">{w.allSites}</option>
									{sites.map((name) => (
										<option key={name}>{name}</option>
									))}
								</select>
							)}
							<Button disabled={busy} onClick={() => void run(save)}>
								{w.save}
							</Button>
							<Button look="main" onClick={() => window.print()}>
								{w.print}
							</Button>
						</>
					)
				}
			/>
			{error !== null && <Fault error={error} />}
			<RegisterAnswer of={answer}>
				{({ report, warnings, gaps, sections }) => (
					<>
						{warnings.length > 0 && (
							<Note tone="warn">
								{warnings.map((warning) => (
									<div key={warning}>{warning}</div>
								))}
							</Note>
						)}
						<p>
							{report?.summary} {w.made(new Date(answer.at).toLocaleString(locale(language), { dateStyle: "medium", timeStyle: "short" }))}
						</p>
						{gaps.length > 0 && <Gaps gaps={gaps} />}
						{sections.map((section, i) => (
							<Fragment key={i}>
								{section.chapter !== "" && (section.chapter !== sections[i - 1]?.chapter || section.customer !== sections[i - 1]?.customer) && (
									<h2 className="chapter">
										<bdi>{section.chapter}</bdi>
									</h2>
								)}
								<Table section={section} isRepeated={sections.some((other) => other !== section && other.title === section.title)} />
							</Fragment>
						))}
					</>
				)}
			</RegisterAnswer>
		</div>
	);
}

/** Where a gap is closed, by its kind. A gap of another kind is closed in the row that it is about. */
const places: [place: "backups" | "secrets" | "technicians" | "jobs" | "runbooks" | "people" | "components", kinds: string[]][] = [
	["backups", ["no_backup", "bad_backup", "shrunk_backup", "backup_on_site", "no_controller_backup", "no_drill", "old_drill"]],
	["secrets", ["secret_locked", "secret_exposed", "no_break_glass"]],
	["technicians", ["no_surviving_admin"]],
	["jobs", ["update_late"]],
	["runbooks", ["no_key_holder", "no_access"]],
	["people", ["no_contact"]],
	["components", ["nothing_critical", "no_update_deadline"]],
];

function GapLink({ gap }: { gap: Gap }): ReactElement | null {
	const w = useText().continuity;
	const [place] = places.find(([, kinds]) => kinds.includes(gap.kind)) ?? [];
	if (place === undefined) {
		return gap.row === "" ? null : <a href={rowHref({ table: "any", id: gap.row })}>{w.row}</a>;
	}
	const isTable = place === "runbooks" || place === "people" || place === "components";
	return <a href={isTable ? href("register", place) : href(place)}>{w.places[place]}</a>;
}

function Gaps({ gaps }: { gaps: Gap[] }): ReactElement {
	const t = useText();
	const w = t.continuity;
	const nameOf = useCustomerNames();
	const cells: Cell<Gap>[] = [
		{ header: w.missing, cell: (g) => <bdi className="lines">{g.text}</bdi> },
		{
			header: w.remedy,
			cell: (g) => (
				<span>
					{g.remedy} <GapLink gap={g} />
				</span>
			),
		},
	];
	if (gaps.some((g) => g.customer !== "")) {
		cells.unshift({ header: t.customers.one, cell: (g) => <bdi>{nameOf(g.customer)}</bdi> });
	}
	return (
		<Card title={w.gaps} flush>
			<List rows={gaps} id={(g) => g.customer + g.row + g.text} cells={cells} />
		</Card>
	);
}

function Table({ section: { kind, chapter, title, headings, lines }, isRepeated }: { section: Section; isRepeated: boolean }): ReactElement {
	const label = isRepeated ? `${title}, ${chapter}` : undefined;
	const heading = <bdi>{title}</bdi>;
	if (kind === "runbook") {
		return (
			<Card title={heading} label={label}>
				<bdi className="lines">{lines.map((line) => line.cells[0]).join("\n")}</bdi>
			</Card>
		);
	}
	const rows = lines.map((line, at) => ({ at, cells: line.cells }));
	const columns = headings.map((header, i): Cell<(typeof rows)[number]> => ({ header, cell: (row) => <bdi className="lines">{withBreaks(row.cells[i] ?? "")}</bdi> }));
	return (
		<Card title={heading} label={label} flush>
			<List rows={rows} id={(row) => String(row.at)} cells={columns.filter((_, i) => rows.some((row) => row.cells[i] !== ""))} />
		</Card>
	);
}
