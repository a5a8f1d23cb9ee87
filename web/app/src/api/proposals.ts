import { createClient } from "@connectrpc/connect";
import { ProposalService } from "../gen/proposal_pb";
import { transport } from "./clients";

export const proposals = createClient(ProposalService, transport);
