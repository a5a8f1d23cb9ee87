import { createClient } from "@connectrpc/connect";
import { ReportService } from "../gen/report_pb";
import { transport } from "./clients";

export const reportService = createClient(ReportService, transport);
