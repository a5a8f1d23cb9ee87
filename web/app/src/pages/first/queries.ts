import { createClient } from "@connectrpc/connect";
import { transport } from "../../api/clients";
import { FoundService } from "../../gen/console_pb";

export const foundService = createClient(FoundService, transport);
