import { type ReactElement, useState } from "react";
import { useWhoami } from "../../api/queries";
import { reportService } from "../../api/reports";
import { useAct } from "../../lib/act";
import { customerSelector, useCustomer } from "../../lib/customer";
import { download } from "../../lib/download";
import { months } from "../../lib/months";
import { useTitle } from "../../lib/page";
import { useRoute } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { selectorOf } from "../../search/query";
import { SelectorField } from "../../search/SelectorField";
import { word } from "../../text/word";
import { CustomerField } from "../../ui/CustomerField";
import { Dialog } from "../../ui/Dialog";
import { Button, Card, Fault, Name, PageHead } from "../../ui/parts";
import { ReportFrame } from "../../ui/ReportFrame";
import { Select } from "../../ui/Select";
import { Branding } from "./Branding";
import { page } from "./page";
import { accessReport } from "./queries";
import { ScheduleDialog } from "./ScheduleDialog";
import { Schedules } from "./Schedules";
import { useText } from "./text";

export default function Reports(): ReactElement {
	const t = useText();
	const title = useTitle(page);
	const admin = useWhoami().data?.admin;
	const { query } = useRoute();
	const chosen = useCustomer();
	return (
		<div className="page">
			<PageHead title={title} sub={t.reports.sub} />
			<div className="cards">
				<Card title={t.reports.create}>
					<Form key={`${chosen} ${query}`} chosen={chosen} query={query} admin={Boolean(admin)} />
				</Card>
				{admin && <Schedules />}
				{admin && <Branding />}
			</div>
		</div>
	);
}

/** It begins with what the address names, or else with the summary of the chosen customer. */
function Form({ chosen, query, admin }: { chosen: string; query: URLSearchParams; admin: boolean }): ReactElement {
	const t = useText();
	const w = t.reports;
	const reader = useLanguage();
	const of = query.get("of") ?? customerSelector(chosen).join();
	const named = /^customer:([a-z0-9-]+)$/.exec(of)?.[1] ?? "";
	const periods = months(new Date(), reader);
	const [report, setReport] = useState(query.get("name") ?? (named === "" ? "health" : "summary"));
	const [customer, setCustomer] = useState(named);
	const [machines, setMachines] = useState(named === "" ? of : "");
	const [format, setFormat] = useState("html");
	const [days, setDays] = useState("30");
	const [month, setMonth] = useState(query.get("month") ?? periods[1]?.[0] ?? "");
	const [language, setLanguage] = useState("");
	const [scheduling, setScheduling] = useState(false);
	const [made, setMade] = useState<{ filename: string; summary: string }>();
	const [shown, setShown] = useState<{ filename: string; content: Uint8Array }>();
	const { busy, error, run } = useAct();
	const summary = report === "summary";
	// The node makes that one itself, of one customer or of all, and no controller can send it.
	const access = report === "access";
	const hasPeriod = report === "availability" || report === "changes";
	const choice = {
		report,
		format,
		selector: customer === "" ? selectorOf(machines) : customerSelector(customer),
		// A customer's summary has their language and time zone, and every other report the reader's.
		language: summary && customer !== "" ? language : reader,
		timezone: summary && customer !== "" ? "" : new Intl.DateTimeFormat().resolvedOptions().timeZone,
	};
	const render = async (deliver: (file: { filename: string; content: Uint8Array }) => void): Promise<void> => {
		setMade(undefined);
		const file = access
			? (await accessReport.render({ customer, format, language: reader })).report
			: await reportService.render({ ...choice, month: summary ? month : "", since: hasPeriod ? BigInt(Date.now() - Number(days) * 86_400_000) : 0n });
		if (file) {
			deliver(file);
		}
		setMade(file);
	};
	return (
		<>
			<form
				className="stack"
				onSubmit={(e) => {
					e.preventDefault();
					void run(() => render((file) => download(file.filename, file.content)));
				}}
			>
				<Select label={w.report} note={word(w.contents, report)} value={report} set={setReport} options={Object.entries(w.names)} />
				<CustomerField value={customer} set={setCustomer} none={access ? w.allCustomers : w.anyCustomer} />
				{customer === "" && !access && <SelectorField value={machines} set={setMachines} />}
				{hasPeriod && <Select label={t.charts.period} value={days} set={setDays} options={Object.entries(w.days)} />}
				{summary && <Select label={w.month} value={month} set={setMonth} options={periods.map(([m, name], i) => [m, i === 0 ? w.soFar(name) : name])} />}
				{summary && customer !== "" && <Select label={w.language} value={language} set={setLanguage} options={Object.entries(w.languages)} />}
				<Select label={w.format} note={summary && format === "csv" ? w.incidents : undefined} value={format} set={setFormat} options={Object.entries(w.formats)} />
				<div className="bar">
					<Button type="submit" look="main" icon="save" disabled={busy}>
						{w.download}
					</Button>
					{format === "html" && (
						<Button disabled={busy} onClick={() => void run(() => render(setShown))}>
							{w.show}
						</Button>
					)}
					{admin && !access && <Button onClick={() => setScheduling(true)}>{w.schedule}</Button>}
				</div>
				{error !== null && <Fault error={error} />}
				<p role="status" className="dim">
					{made && <Name className="whole">{`${made.filename}: ${made.summary}`}</Name>}
				</p>
			</form>
			{shown && (
				<Dialog open className="report-dialog" title={word(w.names, report)} close={() => setShown(undefined)}>
					<ReportFrame title={shown.filename} content={shown.content} />
				</Dialog>
			)}
			{scheduling && <ScheduleDialog choice={choice} customer={customer} close={() => setScheduling(false)} />}
		</>
	);
}
