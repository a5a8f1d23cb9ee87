package aws

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"warren/programs/poller/internal/cloud"
)

// machine implements cloud.Machine.
type machine struct {
	ec2  *service
	id   string
	item *cloud.Element
	typ  instanceType
}

func (a *region) Machine(ctx context.Context, id string) (cloud.Machine, error) {
	answer, err := a.ec2.call(ctx, "DescribeInstances", url.Values{"InstanceId.1": {id}})
	if err != nil {
		return nil, err
	}
	for _, item := range answer.All(instancesPath) {
		if item.Text("instanceId") == id {
			return machine{ec2: a.ec2, id: id, item: item, typ: a.typeOf(item.Text("instanceType"))}, nil
		}
	}
	return nil, errors.New("AWS no longer has this instance")
}

func (a *region) typeOf(name string) instanceType {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.types[name]
}

func (m machine) Instance() cloud.Instance {
	i := describe(m.item)
	i.StopRisk = stopRisk(i, m.typ)
	return i
}

// stopRisk says what a stop of an instance can destroy.
func stopRisk(i cloud.Instance, t instanceType) string {
	var risks []string
	if group, has := i.Tags["aws:autoscaling:groupName"]; has {
		risks = append(risks, fmt.Sprintf("its Auto Scaling group %.40s may terminate it", group))
	}
	switch {
	case t.store:
		risks = append(risks, "a stop erases its instance store")
	case !t.noStore && !namedWithoutStore(i.Size.Type):
		risks = append(risks, "its type may have an instance store, which a stop erases")
	}
	return strings.Join(risks, ", and ")
}

// namedWithoutStore reports whether the name of a type rules out an instance store. The T types
// have none, and from their fourth generation on, C, M and R types have one only with the option
// "d".
func namedWithoutStore(name string) bool {
	family, _, _ := strings.Cut(name, ".")
	if len(family) < 2 || family[1] > '9' || strings.Contains(family, "d") {
		return false
	}
	return family[0] == 't' || (strings.Contains("cmr", family[:1]) && family[1] >= '4')
}

func (m machine) Power(ctx context.Context, action string) (_ cloud.Task, how string, err error) {
	call := "StopInstances"
	params := url.Values{"InstanceId.1": {m.id}}
	switch action {
	case cloud.On:
		call = "StartInstances"
	case cloud.Reset:
		call = "RebootInstances"
		how = "AWS asks the operating system to reboot, and resets the machine if that has not happened within a few minutes."
	case cloud.Off:
		params.Set("Force", "true")
		params.Set("SkipOsShutdown", "true")
	}
	_, err = m.ec2.call(ctx, call, params)
	return nil, how, err
}

// Fits checks what it can, so that the instance is not stopped in vain. No EC2 instance can be
// resized while it runs.
func (m machine) Fits(ctx context.Context, want cloud.Size) (bool, error) {
	switch {
	case want.Type == "":
		return false, errors.New("an EC2 instance is resized by its type; give --to, such as t3.large")
	case m.item.Text("instanceLifecycle") == "spot":
		return false, errors.New("AWS cannot change the type of a Spot instance")
	case m.item.Text("rootDeviceType") == "instance-store":
		return false, errors.New("AWS cannot stop an instance whose root volume is an instance store")
	}
	answer, err := m.ec2.read(ctx, "DescribeInstanceTypes", url.Values{"InstanceType.1": {want.Type}})
	supported := answer.Texts("instanceTypeSet/item/processorInfo/supportedArchitectures/item")
	architecture := m.item.Text("architecture")
	switch {
	case cloud.CodeOf(err) == "UnauthorizedOperation": // the resize itself will then fail if the type does not fit
	case cloud.CodeOf(err) == "InvalidInstanceType", err == nil && answer.One("instanceTypeSet/item") == nil:
		return false, fmt.Errorf("the region has no instance type %.40q; check --to", want.Type)
	case err != nil:
		return false, err
	case architecture != "" && len(supported) > 0 && !slices.Contains(supported, architecture):
		return false, fmt.Errorf("the type %.40q has another processor architecture than the instance; choose another --to", want.Type)
	}
	return false, nil
}

func (m machine) Resize(ctx context.Context, want cloud.Size) (cloud.Task, error) {
	_, err := m.ec2.call(ctx, "ModifyInstanceAttribute", url.Values{"InstanceId": {m.id}, "InstanceType.Value": {want.Type}})
	return nil, err
}

func (m machine) Tags(context.Context) (map[string]string, error) { return m.Instance().Tags, nil }

func (m machine) Tag(ctx context.Context, set map[string]string, remove []string) error {
	change := func(action string, keys []string) (err error) {
		params := url.Values{"ResourceId.1": {m.id}}
		for n, key := range keys {
			params.Set(fmt.Sprintf("Tag.%d.Key", n+1), key)
			if value, has := set[key]; has {
				params.Set(fmt.Sprintf("Tag.%d.Value", n+1), value)
			}
		}
		if len(keys) > 0 { // DeleteTags without a key would delete all
			_, err = m.ec2.call(ctx, action, params)
		}
		return err
	}
	if err := change("CreateTags", slices.Sorted(maps.Keys(set))); err != nil {
		return err
	}
	return change("DeleteTags", remove)
}
