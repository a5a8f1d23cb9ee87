import { createClient } from "@connectrpc/connect";
import { RecordingService } from "../gen/recordings_pb";
import { transport } from "./clients";

export const recordingService = createClient(RecordingService, transport);
