package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	gatewayv1 "warren/api/warren/gateway/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

func newCompletion(a *app) *cobra.Command {
	shells := []string{"bash", "zsh", "fish", "powershell"}
	return &cobra.Command{
		Use:   "completion bash|zsh|fish|powershell",
		Short: "Print a completion script for your shell",
		Long: `Print a completion script for your shell. It completes commands and flags, and
while a node runs here also the names of devices, technicians, groups and tags.
Linux packages install it for you.`,
		Example: `  warren completion bash > /etc/bash_completion.d/warren
  warren completion zsh > "${fpath[1]}/_warren"
  warren completion fish > ~/.config/fish/completions/warren.fish
  warren completion powershell | Out-String | Invoke-Expression`,
		Args:      exactArgs("bash, zsh, fish or powershell"),
		ValidArgs: shells,
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			switch args[0] {
			case "bash":
				return root.GenBashCompletionV2(a.out, true)
			case "zsh":
				return root.GenZshCompletion(a.out)
			case "fish":
				return root.GenFishCompletion(a.out, true)
			case "powershell":
				return root.GenPowerShellCompletionWithDesc(a.out)
			}
			return fault.New(fault.Invalid, "there is no completion for %q", args[0]).Try("warren completion bash, zsh, fish or powershell")
		},
	}
}

// words gives what may stand in one place of a command line.
type words func(n *warrenv1.NamesResponse) []string

func devices(n *warrenv1.NamesResponse) []string { return n.GetDevices() }

func technicians(n *warrenv1.NamesResponse) []string { return n.GetTechnicians() }

func tags(n *warrenv1.NamesResponse) []string { return n.GetTags() }

func oneOf(list ...string) words { return func(*warrenv1.NamesResponse) []string { return list } }

// both returns the words of several.
func both(all ...words) words {
	return func(n *warrenv1.NamesResponse) []string {
		var out []string
		for _, w := range all {
			out = append(out, w(n)...)
		}
		return out
	}
}

// after puts a prefix before each word.
func after(prefix string, w words) words {
	return func(n *warrenv1.NamesResponse) []string {
		var out []string
		for _, one := range w(n) {
			out = append(out, prefix+one)
		}
		return out
	}
}

func groups(n *warrenv1.NamesResponse) []string { return n.GetGroups() }

// completeArgs completes each argument of a command with the words of its place.
// A command that sets no ValidArgsFunction completes file names.
func (a *app) completeArgs(places ...words) cobra.CompletionFunc {
	return func(cmd *cobra.Command, given []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(given) >= len(places) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return places[len(given)](a.names(cmd.Context())), cobra.ShellCompDirectiveNoFileComp
	}
}

// completeFlag completes the value of a flag, which cmd must already have.
func (a *app) completeFlag(cmd *cobra.Command, flag string, w words) {
	// The only error is a flag that is not there: a test completes each.
	_ = cmd.RegisterFlagCompletionFunc(flag, func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		return w(a.names(cmd.Context())), cobra.ShellCompDirectiveNoFileComp
	})
}

// withHosts adds the adopted hosts to what others completes, which may be nil.
func (a *app) withHosts(others cobra.CompletionFunc) cobra.CompletionFunc {
	hosts := a.completing(func(ctx context.Context, c *client.Local) []string {
		names, _ := c.Hosts.Names(ctx, &gatewayv1.HostNamesRequest{})
		return names.GetHosts()
	})
	return func(cmd *cobra.Command, given []string, typed string) (all []string, _ cobra.ShellCompDirective) {
		if others != nil {
			all, _ = others(cmd, given, typed)
		}
		more, directive := hosts(cmd, given, typed)
		return append(all, more...), directive
	}
}

// namesWait bounds how long somebody who pressed Tab waits.
const namesWait = 500 * time.Millisecond

// askBriefly asks the node for completions. Without a quick answer there are none:
// nobody wants to read errors while typing.
func askBriefly[T any](ctx context.Context, a *app, ask func(context.Context, *client.Local) T) (none T) {
	c, err := a.local()
	if err != nil {
		return none
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, namesWait)
	defer cancel()
	return ask(ctx, c)
}

// completing completes the only argument of a command with what the node lists.
func (a *app) completing(list func(context.Context, *client.Local) []string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, given []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(given) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return askBriefly(cmd.Context(), a, list), cobra.ShellCompDirectiveNoFileComp
	}
}

// names asks the node for the names to complete. It returns nil if that fails.
func (a *app) names(ctx context.Context) *warrenv1.NamesResponse {
	return askBriefly(ctx, a, func(ctx context.Context, c *client.Local) *warrenv1.NamesResponse {
		n, _ := c.Care.Names(ctx, &warrenv1.NamesRequest{})
		return n
	})
}
