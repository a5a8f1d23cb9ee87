import { createClient } from "@connectrpc/connect";
import { transport } from "../../api/clients";
import { usePolled } from "../../api/polled";
import { reportService } from "../../api/reports";
import { AccessReportService } from "../../gen/access_report_pb";

export const accessReport = createClient(AccessReportService, transport);

export const useSchedules = () => usePolled(["schedules"], async (call) => (await reportService.listSchedules({}, call)).schedules, { every: 60_000 });

export const useBranding = () => usePolled(["branding"], (call) => reportService.getBranding({}, call), { every: 300_000 });
