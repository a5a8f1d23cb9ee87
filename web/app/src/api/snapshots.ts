import { createClient } from "@connectrpc/connect";
import { SnapshotService } from "../gen/snapshots_pb";
import { transport } from "./clients";

export const snapshots = createClient(SnapshotService, transport);
