package main

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/fault"
)

func newVMsResize(a *app) *cobra.Command {
	var size, memory string
	var cpus uint16
	var stop, force bool
	v := &deviceCommand{action: "vm.resize", class: "vm"}
	cmd := &cobra.Command{
		Use:   "resize SELECTOR... --to TYPE | [--cpus N] [--memory SIZE]",
		Short: "Change the size of virtual machines",
		Long: `Give virtual machines another instance type (AWS), or other processors and
memory (vSphere, Proxmox VE). It asks first, and says how many have to be
stopped for that. Those are shut down, resized and started again.

Where that stop can destroy something, the resize is refused without --force:
an Auto Scaling group may terminate the instance, an instance store or a disk
that is not persistent is erased, or Proxmox's high availability cuts the power.`,
		Example: "  warren vms resize web-1.aws --to t3.large\n  warren vms resize db.lab --cpus 4 --memory 8G",
	}
	v.prepare = func(action *jobv1.Action) error {
		given := cmd.Flags().Changed
		switch {
		case (size != "") == (given("cpus") || given("memory")):
			return fault.New(fault.Invalid, "give either --to, or --cpus and --memory").Try("--to t3.large, or --cpus 4 --memory 8G")
		case given("cpus") && cpus == 0:
			return fault.New(fault.Invalid, "--cpus must be at least 1")
		case size != "":
			action.Options["size"] = size
		case given("cpus"):
			action.Options["cpus"] = fmt.Sprint(cpus)
		}
		if stop {
			action.Options["stop"] = "true"
		}
		if force {
			action.Options["force"] = "true"
		}
		if !given("memory") {
			return nil
		}
		mib, ok := mebibytes(memory)
		action.Options["memory"] = fmt.Sprint(mib)
		if !ok {
			return badFlag("memory", memory, "a whole number of mebibytes with a unit").Try("--memory 8G, or --memory 1536M")
		}
		return nil
	}
	cmd.Flags().StringVar(&size, "to", "", "the instance `TYPE`, such as t3.large")
	cmd.Flags().Uint16Var(&cpus, "cpus", 0, "the number of virtual processors")
	cmd.Flags().StringVar(&memory, "memory", "", "the `SIZE` of the memory, such as 8G or 1536M")
	cmd.Flags().BoolVar(&stop, "stop", false, "allow a stop also where the inventory does not foresee one")
	cmd.Flags().BoolVar(&force, "force", false, "allow a stop also where it can destroy the machine or its data")
	return v.attach(a, cmd)
}

// mebibytes reads "8G", "1.5GiB" and "512MB". All units are binary, as those of hypervisors are.
func mebibytes(text string) (_ int, ok bool) {
	parts := regexp.MustCompile(`^([0-9.]+) ?([MGT])(I?B)?$`).FindStringSubmatch(strings.ToUpper(text))
	if parts == nil {
		return 0, false
	}
	n, err := strconv.ParseFloat(parts[1], 64)
	n *= map[string]float64{"M": 1, "G": 1 << 10, "T": 1 << 20}[parts[2]]
	isInRange := n >= 1 && n < 1<<31
	return int(n), err == nil && isInRange && n == float64(int(n))
}

func newVMsTag(a *app) *cobra.Command {
	var remove []string
	v := &deviceCommand{action: "vm.tag", class: "vm", pairs: true, standing: true}
	v.prepare = func(action *jobv1.Action) error {
		if len(remove) > 0 {
			action.Options["remove"] = strings.Join(remove, "\n")
		} else if len(action.GetArgs()) == 0 {
			return fault.New(fault.Invalid, "KEY=VALUE or --remove is missing").Try("warren vms tag SELECTOR env=test, or KEY= for a tag without a value")
		}
		return nil
	}
	cmd := &cobra.Command{
		Use:   "tag SELECTOR... [KEY=VALUE]... [--remove KEY]...",
		Short: "Set and remove the tags that virtual machines have at their provider",
		Long: `Set and remove tags in the cloud or the hypervisor. KEY= sets one without a
value. Searches find them in device.vm.tags. They are not warren's tags, and
grant nothing.`,
		Example: `  warren vms tag web-1.aws env=test owner=anna
  warren vms tag 'device.vm.state == "stopped"' --remove schedule`,
	}
	cmd.Flags().StringArrayVar(&remove, "remove", nil, "remove the tag with this `KEY`")
	return v.attach(a, cmd)
}
