import { createClient } from "@connectrpc/connect";
import { transport } from "../../api/clients";
import { SharingService } from "../../gen/inventory_pb";

export const sharingService = createClient(SharingService, transport);
