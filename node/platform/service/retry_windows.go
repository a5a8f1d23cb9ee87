package service

import (
	"context"
	"encoding/binary"
	"fmt"
	"html"
	"os"
	"unicode/utf16"

	"golang.org/x/sys/windows"
)

// retryTask defines a scheduled task that starts the service a minute after each event 7000 about
// it. The service manager logs that event when a start fails, but not when a node exits by itself.
// The format's arguments are the service's name and the Windows system directory.
const retryTask = `<?xml version="1.0" encoding="UTF-16"?>
<Task version="1.2" xmlns="http://schemas.microsoft.com/windows/2004/02/mit/task">
  <RegistrationInfo>
    <Description>Starts the service %[1]s again when Windows could not start it, as at a busy boot.</Description>
  </RegistrationInfo>
  <Triggers>
    <EventTrigger>
      <Enabled>true</Enabled>
      <Subscription><![CDATA[<QueryList><Query Id="0" Path="System"><Select Path="System">*[System[Provider[@Name='Service Control Manager'] and EventID=7000] and EventData[Data[@Name='param1']='%[1]s']]</Select></Query></QueryList>]]></Subscription>
      <Delay>PT1M</Delay>
    </EventTrigger>
  </Triggers>
  <Principals>
    <Principal id="System">
      <UserId>S-1-5-18</UserId>
    </Principal>
  </Principals>
  <Settings>
    <MultipleInstancesPolicy>Queue</MultipleInstancesPolicy>
    <DisallowStartIfOnBatteries>false</DisallowStartIfOnBatteries>
    <StopIfGoingOnBatteries>false</StopIfGoingOnBatteries>
    <ExecutionTimeLimit>PT10M</ExecutionTimeLimit>
  </Settings>
  <Actions Context="System">
    <Exec>
      <Command>%[2]s\sc.exe</Command>
      <Arguments>start %[1]s</Arguments>
    </Exec>
  </Actions>
</Task>
`

// RetryStarts registers a scheduled task that starts the installed service again after a
// start has failed. Windows ends a program that has not reached the service manager in
// 30 seconds, and applies recovery actions only to a service that has reached it.
func RetryStarts(ctx context.Context) error {
	system, err := windows.GetSystemDirectory()
	if err != nil {
		return fmt.Errorf("find sc.exe: %w", err)
	}

	var content []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + fmt.Sprintf(retryTask, serviceName, html.EscapeString(system)))) {
		content = binary.LittleEndian.AppendUint16(content, unit)
	}

	file := installedProgram() + ".xml" // where no user can change it
	defer func() { _ = os.Remove(file) }()
	if err = os.WriteFile(file, content, 0o600); err == nil {
		err = runTool(ctx, "schtasks.exe", `/create /tn `+serviceName+` /xml "`+file+`" /f`)
	}
	if err != nil {
		return fmt.Errorf("schtasks could not register the task %s: %w", serviceName, err)
	}
	return nil
}

func removeRetryTask(ctx context.Context) error {
	return runTool(ctx, "schtasks.exe", "/delete /tn "+serviceName+" /f")
}
