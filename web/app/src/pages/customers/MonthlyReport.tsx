import type { ReactElement } from "react";
import { customerName } from "../../api/customers";
import { usePolled } from "../../api/polled";
import { reportService } from "../../api/reports";
import type { Customer } from "../../gen/customers_pb";
import { useNow } from "../../lib/clock";
import { customerSelector } from "../../lib/customer";
import { download } from "../../lib/download";
import { months } from "../../lib/months";
import { href, useRoute } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { Answer } from "../../ui/Answer";
import { Button, Name, PageHead } from "../../ui/parts";
import { ReportFrame } from "../../ui/ReportFrame";
import { useText } from "./text";

/** A customer's report for the month that the address names, as the customer gets it. */
export function MonthlyReport({ customer: c }: { customer: Customer }): ReactElement {
	const w = useText().customers;
	const periods = months(new Date(useNow(60_000)), useLanguage());
	const month = useRoute().args[2] ?? periods[1]?.[0] ?? "";
	const request = { report: "summary", format: "html", selector: customerSelector(c.code), month };
	const report = usePolled(["reports", request], (call) => reportService.render(request, call), { every: 3_600_000 });
	const file = report.data;
	return (
		<>
			<PageHead
				title={w.report}
				sub={
					<a href={href("customers", c.code)}>
						<Name className="whole">{customerName(c)}</Name>
					</a>
				}
				actions={
					<>
						<select className="input month-choice" aria-label={w.month} value={month} onChange={(e) => location.replace(href("customers", c.code, "report", e.target.value))}>
							{periods.map(([value, name], back) => (
								<option key={value} value={value}>
									{back === 0 ? w.soFar(name) : name}
								</option>
							))}
						</select>
						<Button icon="save" disabled={file === undefined} onClick={() => file && download(file.filename, file.content)}>
							{w.download}
						</Button>
					</>
				}
			/>
			<Answer of={report}>{({ filename, content }) => <ReportFrame title={filename} content={content} />}</Answer>
		</>
	);
}
