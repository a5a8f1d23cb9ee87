import { createClient } from "@connectrpc/connect";
import { FeedService } from "../gen/feed_pb";
import { PatchService } from "../gen/patch_pb";
import { AcceptanceService } from "../gen/vulnerability_pb";
import { transport } from "./clients";

export const patches = createClient(PatchService, transport);
export const feeds = createClient(FeedService, transport);
export const acceptances = createClient(AcceptanceService, transport);
