import { createClient } from "@connectrpc/connect";
import { transport } from "../../api/clients";
import { CareService } from "../../gen/care_pb";

export const careService = createClient(CareService, transport);
