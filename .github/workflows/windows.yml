# Runs on a real Windows what is otherwise tested only under Wine. It has not run yet:
# make workflows only lints it. docs/dev/wine.md says what it covers.
name: Windows

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    runs-on: windows-latest
    timeout-minutes: 60
    env:
      CGO_ENABLED: "0"
      GOFLAGS: -tags=ts_omit_cloud -trimpath -buildvcs=false
    steps:
      - name: Keep the line ends of test data
        run: git config --global core.autocrlf false
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: 1.26.12
      - name: Test the packages of scripts/wine-packages.txt
        shell: bash
        run: awk '/^[^#]/ { print "./" $1 }' scripts/wine-packages.txt | xargs go test -timeout 30m

  build:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the version comes from the tags
      - uses: actions/setup-go@v6
        with:
          go-version: 1.26.12
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - run: sudo env "PATH=$PATH" scripts/setup.sh codec msi dist
      - run: make dist
      - uses: actions/upload-artifact@v4
        with:
          name: msi
          path: dist/*.msi
          if-no-files-found: error

  msi:
    needs: build
    runs-on: windows-latest
    timeout-minutes: 20
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: msi
      # Windows cannot be a controller, so there is no mesh to join here.
      - name: Refuse a bad link, install, repair and uninstall
        shell: pwsh
        run: |
          $msi = (Get-Item *.msi).FullName
          $program = "$env:ProgramFiles\warren\warren.exe"

          function Invoke-Installer($verb, $properties, $want) {
            $process = Start-Process msiexec -ArgumentList "$verb `"$msi`" /qn /l*v msi.log $properties" -Wait -PassThru
            if ($process.ExitCode -ne $want) { throw "msiexec $verb ended with $($process.ExitCode), want $want" }
          }

          function Assert-Installed($want) {
            $found = @{
              program = Test-Path $program
              service = [bool](Get-Service warren -ErrorAction SilentlyContinue)
              PATH = [Environment]::GetEnvironmentVariable('PATH', 'Machine').Contains("$env:ProgramFiles\warren")
            }
            foreach ($part in $found.Keys) {
              if ($found[$part] -ne $want) { throw "${part}: installed is $($found[$part]), want $want" }
            }
          }

          Invoke-Installer /i 'INVITE=x' 1603
          if (-not (Select-String -Path msi.log -Pattern 'this is not an invite link' -Quiet)) { throw 'the log does not say why' }
          Assert-Installed $false

          Invoke-Installer /i '' 0
          Assert-Installed $true
          & $program version
          if ($LASTEXITCODE -ne 0) { throw 'the installed program does not run' }

          Remove-Item $program
          Invoke-Installer /fa '' 0
          Assert-Installed $true

          Invoke-Installer /x '' 0
          Assert-Installed $false
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: installer-log
          path: msi.log
