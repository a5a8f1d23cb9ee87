import { createClient } from "@connectrpc/connect";
import { OversightService } from "../gen/oversight_pb";
import { transport } from "./clients";

export const oversight = createClient(OversightService, transport);
