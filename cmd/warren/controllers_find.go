package main

import (
	"net"

	"github.com/spf13/cobra"

	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/statedir"
)

func newControllersFind(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "find ADDRESS",
		Short: "Tell this member where a controller has moved",
		Long: `Store a new address, once a controller of this mesh has proved itself there. It
needs no admin and no link, so it also works right after a restore on another
machine. The node needs no restart.`,
		Example:           "  warren controllers find hq.example.org:41820",
		Args:              exactArgs("ADDRESS"),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		address := args[0]
		if _, _, err := net.SplitHostPort(address); err != nil {
			return fault.New(fault.Invalid, "%.70q is not a host with a port", address).Try("hq.example.org:41820")
		}
		dir, err := a.dir()
		if err != nil {
			return err
		}
		files := statedir.At(dir)
		via, err := a.proxyOf(files, proxyFlags{})
		if err != nil {
			return err
		}
		if err := enrol.LearnAddress(cmd.Context(), files, via, address); err != nil {
			return err
		}

		if a.json {
			// JSON of controllers find.
			return a.printJSON(map[string]string{"address": address})
		}
		a.say("A verified controller answers at %s. The node will look for it there too.", printable(address))
		return nil
	}
	return cmd
}
