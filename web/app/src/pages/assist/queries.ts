import { createClient } from "@connectrpc/connect";
import { transport } from "../../api/clients";
import { type Polled, refresh, usePolled } from "../../api/polled";
import { AssistService, type ListRoomsResponse } from "../../gen/assist_pb";

export const assistService = createClient(AssistService, transport);

export const useRooms = (): Polled<ListRoomsResponse> => usePolled(["rooms"], (call) => assistService.list({}, call), { every: 2000 });

export const refreshRooms = (): Promise<void> => refresh("rooms");
