//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

const (
	tinyName = "Tiny App (x64)"
	tinyFile = `Program Files\Tiny App\tiny.wxs`
	// tinySource installs itself.
	tinySource = `<?xml version="1.0" encoding="utf-8"?>
<Wix xmlns="http://schemas.microsoft.com/wix/2006/wi">
  <Product Id="*" Name="` + tinyName + `" Language="1033" Version="1.2.3" Manufacturer="Tests" UpgradeCode="5B0E7C0A-6C53-4D0B-9B57-1F6E4C7A2D11">
    <Package InstallerVersion="200" Compressed="yes" />
    <Media Id="1" Cabinet="tiny.cab" EmbedCab="yes" />
    <Condition Message="It needs a server.">Installed OR SERVER = "print 1"</Condition>
    <Directory Id="TARGETDIR" Name="SourceDir">
      <Directory Id="ProgramFiles64Folder">
        <Directory Id="Folder" Name="Tiny App">
          <Component Id="Tiny" Guid="5B0E7C0A-6C53-4D0B-9B57-1F6E4C7A2D12" Win64="yes">
            <File Id="tiny" Name="tiny.wxs" Source="tiny.wxs" KeyPath="yes" />
          </Component>
        </Directory>
      </Directory>
    </Directory>
    <Feature Id="Complete" Level="1"><ComponentRef Id="Tiny" /></Feature>
  </Product>
</Wix>`
)

func (o *office) software(ctx context.Context) error {
	const path = `C:\Windows\Temp\tiny app.msi`
	if err := os.WriteFile(o.path("tiny.wxs"), []byte(tinySource), 0o600); err != nil {
		return err
	}
	wixl := exec.CommandContext(ctx, "wixl", "--arch", "x64", "-o", "tiny.msi", "tiny.wxs")
	wixl.Dir = o.dir
	if _, err := o.output(wixl); err != nil {
		return err
	}
	if _, err := o.hq(ctx, "cp", "--user", o.user, o.path("tiny.msi"), "desk:"+path); err != nil {
		return err
	}
	for _, c := range []struct {
		verb, want string
		args       []string
		installed  bool
	}{
		{"install", "exit code 1603", []string{"--", path}, false},
		{"install", tinyName + " 1.2.3 was installed", []string{"--property", "SERVER=print 1", "--", path}, true},
		{"install", "is already installed", []string{"--", path}, true},
		{"remove", "cannot remove warren", []string{"--", "Warren"}, true},
		{"remove", tinyName + " 1.2.3 was removed", []string{"--", tinyName}, false},
	} {
		out, err := o.hq(ctx, append([]string{"software", c.verb, "desk", "--user", o.user, "--yes"}, c.args...)...)
		if !strings.Contains(fmt.Sprint(out, err), c.want) || (text(drive(tinyFile)) != "") != c.installed {
			return errors.Join(fmt.Errorf("software %s %q printed %q; want %q, and its file there: %t", c.verb, c.args, out, c.want, c.installed), err)
		}
	}
	return nil
}
