import { createClient } from "@connectrpc/connect";
import { type UseQueryResult, useQuery } from "@tanstack/react-query";
import { transport } from "../../api/clients";
import { ControllersService, type ListedController } from "../../gen/controllers_pb";

export const controllersService = createClient(ControllersService, transport);

export const useControllers = (): UseQueryResult<ListedController[]> =>
	useQuery({
		queryKey: ["controllers"],
		queryFn: async ({ signal }) => (await controllersService.list({}, { signal })).controllers,
	});
