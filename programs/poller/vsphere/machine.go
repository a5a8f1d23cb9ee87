package vsphere

import (
	"cmp"
	"context"
	"errors"

	"warren/programs/poller/internal/cloud"
)

// machine is a virtual machine as it has just been read. It implements cloud.Machine.
type machine struct {
	*provider
	vm managedObject
}

func (p *provider) Machine(ctx context.Context, id string) (cloud.Machine, error) {
	vm, err := p.retrieveOne(ctx, vmType, id, append(vmProperties(), "config.hardware.numCoresPerSocket", "config.hotPlugMemoryLimit", "config.hardware.device")...)
	return machine{provider: p, vm: vm}, err
}

func (m machine) Instance() cloud.Instance { return parseInstance(m.vm) }

func (m machine) Power(ctx context.Context, action string) (cloud.Task, string, error) {
	method := "PowerOnVM_Task"
	explanation := ""
	switch action {
	case cloud.Off:
		method = "PowerOffVM_Task"
	case cloud.Shutdown:
		_, err := m.call(ctx, "ShutdownGuest", vmType, m.vm.id, "")
		return nil, "", err
	case cloud.Reset:
		// Ask the guest to reboot. Only if VMware Tools do not run is the machine reset instead.
		if _, err := m.call(ctx, "RebootGuest", vmType, m.vm.id, ""); cloud.CodeOf(err) != "ToolsUnavailable" {
			return nil, "The operating system has been asked to reboot.", err
		}
		method = "ResetVM_Task"
		explanation = "The machine has been reset, since VMware Tools do not run in it."
	}

	task, err := m.startTask(ctx, method, "")
	return task, explanation, err
}

// startTask calls a method of the machine that returns a task.
func (m machine) startTask(ctx context.Context, method, args string) (cloud.Task, error) {
	started, err := m.call(ctx, method, vmType, m.vm.id, args)
	if err != nil {
		return nil, err
	}

	id := started.Text("returnval")
	return func(ctx context.Context) (bool, error) {
		task, err := m.retrieveOne(ctx, "Task", id, "info")
		info := task.properties["info"]
		if info.Text("state") != "error" {
			return info.Text("state") == "success", err
		}
		return true, m.faultError(method, cmp.Or(info.First("error/fault"), &cloud.Element{}).Type, info.Text("error/localizedMessage"))
	}, nil
}

// Fits reports whether the machine can be resized while it runs. It follows the rules of vSphere's
// hot add: a running machine can only grow, and its processors only by whole sockets.
func (m machine) Fits(_ context.Context, want cloud.Size) (bool, error) {
	current := m.Instance().Size
	cpus := cmp.Or(want.CPUs, current.CPUs)
	memory := cmp.Or(want.Memory, current.Memory)
	switch {
	case want.Type != "":
		return false, cloud.ErrNoTypes
	case memory%4 != 0:
		return false, errors.New(product + " takes memory in multiples of 4 MiB; round --memory")
	}

	canAddCPUs := m.vm.isTrue("config.cpuHotAddEnabled") && cpus%m.coresPerSocket() == 0
	memoryLimit := cmp.Or(m.vm.intProperty("config.hotPlugMemoryLimit"), memory)
	canAddMemory := m.vm.isTrue("config.memoryHotAddEnabled") && memory <= memoryLimit
	cpusFit := cpus == current.CPUs || (cpus > current.CPUs && canAddCPUs)
	memoryFits := memory == current.Memory || (memory > current.Memory && canAddMemory)
	return cpusFit && memoryFits, nil
}

func (m machine) coresPerSocket() int {
	return max(m.vm.intProperty("config.hardware.numCoresPerSocket"), 1)
}

func (m machine) Resize(ctx context.Context, want cloud.Size) (cloud.Task, error) {
	current := m.Instance().Size
	spec := ""
	if want.CPUs != 0 && want.CPUs != current.CPUs {
		spec = xmlElement("numCPUs", want.CPUs)
		if want.CPUs%m.coresPerSocket() != 0 {
			spec += xmlElement("numCoresPerSocket", want.CPUs) // use one socket, since licences count sockets
		}
	}
	if want.Memory != 0 && want.Memory != current.Memory {
		spec += xmlElement("memoryMB", want.Memory)
	}
	return m.startTask(ctx, "ReconfigVM_Task", "<spec>"+spec+"</spec>")
}

func (m machine) Tags(ctx context.Context) (map[string]string, error) {
	tags, err := m.readTags(ctx, []string{m.vm.id})
	return tags[m.vm.id], err
}

func (m machine) Tag(ctx context.Context, set map[string]string, remove []string) error {
	return m.tags.changeTags(ctx, m.vm.id, set, remove)
}
