import { createClient } from "@connectrpc/connect";
import { PatchService } from "../gen/patch_pb";
import { transport } from "./clients";

export const patches = createClient(PatchService, transport);
