package main

import "github.com/spf13/cobra"

func newGateway(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "gateway",
		Short: "Reach LANs, hosts and phones that do not run warren",
		Long: `A gateway is a member that connects the LAN of its site to the mesh. Through it you
reach printers, switches and other hosts that cannot run warren. Phones and routers
connect to it with a stock WireGuard client.`,
		Example: `  warren device set box-1 --gateway --site paris
  warren gateway routes add 192.168.1.0/24 --site paris
  warren gateway adopt printer 192.168.1.20`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(
		newGatewaySites(a), newGatewayRoutes(a), newGatewayExit(a), newGatewayClients(a),
		newGatewayAdopt(a), newGatewayHosts(a), newGatewayWeb(a), newGatewayWake(a), newGatewayForgetKey(a),
	)
	return cmd
}
