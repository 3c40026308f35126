{{/* Settings compared with the pod that they are for, by the profile's `cautions`, as `pilot render` does. One line for each. */}}

{{/* The settings that name a path on none of the database container's volumes, separated by spaces. */}}
{{- define "pilotmesh.lackingDirectories" -}}
{{- $pattern := (include "pilotmesh.profile" . | fromYaml).rules.cautions.directories -}}
{{- if and $pattern .Values.settings (ne (toString .Values.checkSettings) "false") -}}
  {{- $all := (include "pilotmesh.given" . | fromJson).all -}}
  {{- $mounts := list "/dev/shm" "/dev/null" "/dev/stdout" "/dev/stderr" "/proc/self/fd" -}}
  {{- range $all }}{{ if eq .field "volumeMounts" }}{{ $mounts = append $mounts (trimSuffix "/" .name | regexQuoteMeta) }}{{ end }}{{ end -}}
  {{- range $one := $all -}}
    {{- if and (eq .field "settings") (include "pilotmesh.matches" (list $pattern .name)) -}}
      {{- range regexSplit "[:,]" .value -1 -}}
        {{- if and (hasPrefix "/" .) (not (regexMatch (printf "^(%s)(/|$)" (join "|" $mounts)) .)) }} {{ $one.name }}{{ end -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{- define "pilotmesh.directoryErrors" -}}
{{- with include "pilotmesh.lackingDirectories" . }}
  {{- if ((first (include "pilotmesh.podTemplate" $ | fromYaml).spec.containers).securityContext).readOnlyRootFilesystem }}
    settings.{{ trim . }} must name a path on a volume of the database container, whose root file system is read-only: remove it, or mount a volume there
  {{- end }}
{{- end }}
{{- end -}}

{{/* Takes a prefix, a value and a number. Prints the names of the numbers above it that Helm has read as floating point. */}}
{{- define "pilotmesh.numbersAbove" -}}
{{- $value := index . 1 -}}
{{- if kindIs "map" $value -}}
  {{- range $key, $inner := $value }}{{ include "pilotmesh.numbersAbove" (list (print (first $) "." $key) $inner (last $)) }}{{ end -}}
{{- else if kindIs "slice" $value -}}
  {{- range $value }}{{ include "pilotmesh.numbersAbove" (list (first $) . (last $)) }}{{ end -}}
{{- else if and (kindIs "float64" $value) (gt (float64 $value) (last .)) }} {{ first . }}
{{- end -}}
{{- end -}}

{{/* Rounding takes such a number beyond 64 bits, which no server reads. */}}
{{- define "pilotmesh.numberErrors" -}}
{{- with include "pilotmesh.numbersAbove" (list "settings" .Values.settings 18446744073709549568.0) }}
  {{ trim . }} must be in quotes, because Helm rounds a number this large, and the server then does not start: put it in quotes
{{- end }}
{{- end -}}

{{- define "pilotmesh.settingsWarnings" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml }}
{{- include "pilotmesh.intentWarnings" . }}
{{- with .Values.monitoring }}{{ if and .alerts (not (or .runbookBaseUrl .runbookUrl)) }}
Each alert's runbook_url is a path in the repository, and no link: set monitoring.runbookBaseUrl to the URL of your copy of docs/troubleshooting/alerts.
{{- end }}{{ end }}
{{- with include "pilotmesh.numbersAbove" (list "settings" .Values.settings 9007199254740991.0) }}
Helm may have rounded {{ trim . }}: put a number this large in quotes.
{{- end }}
{{- with include "pilotmesh.lackingDirectories" . }}
Setting {{ trim . }} should name a path on a volume of the database container, because the server must write there: remove it, or mount a volume there.
{{- end }}
{{- if and .Values.settings (ne (toString .Values.checkSettings) "false") }}
  {{- $cautions := $db.rules.cautions }}
  {{- $catalog := include "pilotmesh.catalog" . | fromJson }}
  {{- $lines := fromYaml $catalog.text }}
  {{- range $one := (include "pilotmesh.given" . | fromJson).all }}
    {{- if eq .field "settings" }}
      {{- if not (or (hasKey $lines .name) (include "pilotmesh.isUnchecked" (list $lines .name)) (include "pilotmesh.matches" (list $cautions.unlisted .name))) }}
Setting {{ .name }} is not a known setting of {{ $db.title }} {{ $catalog.version }}: remove it unless your image has it, or the server does not start.
      {{- end }}
      {{- with include "pilotmesh.rowFor" (list $cautions.risky .name) | fromJson }}
        {{- if not (include "pilotmesh.matches" (list .unless $one.value)) }}
Setting {{ $one.name }} should {{ .rule }}: {{ .remedy }}.
        {{- end }}
      {{- end }}
      {{- with include "pilotmesh.rowFor" (list $cautions.sizes .name) | fromJson }}
        {{- include "pilotmesh.sizeWarning" (dict "values" $.Values "row" . "setting" $one) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* The warning for a `setting` that exceeds the share that a `row` of the profile's sizes allows. */}}
{{- define "pilotmesh.sizeWarning" -}}
{{- $text := .setting.value | upper | nospace }}
{{- if regexMatch "^[0-9]+(\\.[0-9]+)?[KMGTPE]?B?$" $text }}
  {{- $number := regexFind "^[0-9.]+" $text }}
  {{- $suffix := trimPrefix $number $text }}
  {{- $unit := .row.unit }}
  {{- if $suffix }}{{ $unit = include "pilotmesh.number" (regexReplaceAll "([A-Z])" (print "1" (trimSuffix "B" $suffix)) "${1}i") }}{{ end }}
  {{- $isMemory := eq .row.of "memory" }}
  {{- $capacity := $isMemory | ternary .values.resources.limits.memory .values.storage.size }}
  {{- $what := $isMemory | ternary "the memory limit" "the volume" }}
  {{- if gt (mulf $number $unit 100) (mulf (include "pilotmesh.number" $capacity) .row.percent) }}
Setting {{ .setting.name }} is {{ .setting.value }}, more than {{ .row.percent }}% of {{ $what }} ({{ $capacity }}), so {{ $isMemory | ternary "the container can be killed" "the volume can fill up" }}: lower it, or enlarge {{ $what }}.
  {{- end }}
{{- end }}
{{- end -}}

{{/* Valid values that will not do what they say. */}}
{{- define "pilotmesh.intentWarnings" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml }}
{{- range $key, $cron := pick ((.Values.policy).backup | default dict) "schedule" "verifySchedule" "drillSchedule" }}
  {{- if and $cron (not $.Values.backup) }}
policy.backup.{{ $key }} has no effect, because backups have no destination: set backup.destination.
  {{- end }}
{{- end }}
{{- range $key, $age := pick ((.Values.policy).backup | default dict) "keepFor" "keepOldDataFor" }}
  {{- if regexMatch "^[0-9]{1,2} ?[ms]$" (toString $age) }}
policy.backup.{{ $key }} is {{ $age }}, and `m` means minutes and `s` seconds: for three months, write 90d.
  {{- end }}
{{- end }}
{{- if regexMatch "^[0-9]+ ?M$" (toString ((.Values.policy).replace).after) }}
policy.replace.after is {{ .Values.policy.replace.after }}, and `M` means months: for ten minutes, write 10m.
{{- end }}
{{- range (include "pilotmesh.given" . | fromJson).all }}
  {{- if and (eq .field "volumeMounts") (regexMatch "^(/opt)?/bitnami(/.*)?$" .name) }}
The mount at {{ quote .name }} is for Bitnami's image, and the server looks for no file there: put your configuration in settings.
  {{- end }}
{{- end }}
{{- with (.Values.policy).scale }}{{ include "pilotmesh.ruleWarnings" $ }}{{ end }}
{{- if .Values.users }}{{ include "pilotmesh.userWarnings" . }}{{ end }}
{{- if and .Values.pooler $db.rules.cautions.connections }}{{ include "pilotmesh.poolSizeWarning" . }}{{ end }}
{{- if and $db.rules.cautions.needsImageUser (.Values.pod).platformIds (contains $db.image (.Values.image | default $db.image)) }}
pod.platformIds is set, but the official {{ $db.title }} image starts only as its own user: allow that user, or build an image for any user (docs/tasks/customize.md).
{{- end }}
{{- end -}}

{{- define "pilotmesh.userWarnings" -}}
{{- $cautions := (include "pilotmesh.profile" . | fromYaml).rules.cautions }}
{{- $generated := (include "pilotmesh.access" . | fromJson).generated }}
{{- $owners := dict }}
{{- range .Values.users }}
  {{- $isGenerated := has (printf "%s-%s-login" (include "pilotmesh.name" $) .name) $generated }}
  {{- if or $isGenerated (include "pilotmesh.matches" (list $cautions.reservedUsers .name)) }}
User {{ quote .name }} will not be applied, because its name belongs to the server or to `authentication`: choose another.
  {{- end }}
  {{- if eq .access "owner" }}{{ $_ := set $owners .database (append (get $owners .database | default list) (quote .name)) }}{{ end }}
{{- end }}
{{- range $database, $names := $owners }}
  {{- if and $cautions.hasOneOwner (gt (len $names) 1) }}
Database {{ quote $database }} has the owners {{ join ", " $names }}, but only one will be applied: give the others `access: readWrite`.
  {{- end }}
{{- end }}
{{- end -}}

{{- define "pilotmesh.poolSizeWarning" -}}
{{- $limit := (include "pilotmesh.profile" . | fromYaml).rules.cautions.connections }}
{{- $databases := dict }}
{{- range .Values.users }}{{ $_ := set $databases .database true }}{{ end }}
{{- $wanted := mul (.Values.pooler.replicas | default 2) (.Values.pooler.poolSize | default 20) (len $databases) }}
{{- $available := include "pilotmesh.availableConnections" . | atoi }}
{{- if gt $wanted $available }}
The pooler can open {{ $wanted }} connections (replicas x poolSize x databases), but the server has {{ $available }} for applications: lower pooler.poolSize, or raise settings.{{ $limit.setting }}.
{{- end }}
{{- end -}}

{{/* How many connections a server has for applications. */}}
{{- define "pilotmesh.availableConnections" -}}
{{- $limit := (include "pilotmesh.profile" . | fromYaml).rules.cautions.connections }}
{{- $most := $limit.default }}
{{- range (include "pilotmesh.given" . | fromJson).all }}
  {{- if and (eq .field "settings") (eq .name $limit.setting) }}{{ $most = atoi .value | default $most }}{{ end }}
{{- end }}
{{- sub $most $limit.reserved | max 0 }}
{{- end -}}

{{/* The policy's rules that cannot work on this database. A target counts as the rule that it expands to. */}}
{{- define "pilotmesh.ruleWarnings" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml }}
{{- $scale := .Values.policy.scale }}
{{- $rules := $scale.rules | default list }}
{{- $targets := "" }}
{{- range $key, $fact := dict "cpuPercent" "cpu.usedPercent" "connections" "connections.open" "requestsPerSecond" "requests.perSecond" }}
  {{- if get ($scale.target | default dict) $key }}{{ $targets = printf "%s %s.mean" $targets $fact }}{{ end }}
{{- end }}
{{- $rules = append $rules (dict "name" "target-out" "when" $targets "add" 1) }}
{{- $readsCpu := false }}
{{- range $rule := $rules }}
  {{- $when := toString $rule.when }}
  {{- $readsCpu = or $readsCpu (contains "cpu.usedPercent." $when) (contains "cpu.sharedPercent." $when) }}
  {{- $lacking := list }}
  {{- range $db.lackingFacts }}{{ if contains (printf "%s." .) $when }}{{ $lacking = append $lacking . }}{{ end }}{{ end }}
  {{- $isFutile := false }}
  {{- range $db.unsharedLoad }}{{ if and $rule.add (contains (printf "%s." .) $when) }}{{ $isFutile = true }}{{ end }}{{ end }}
  {{- if $isFutile }}
rule {{ $rule.name }} adds no members, because more members do not make this database faster: raise `resources` instead.
  {{- else if $lacking }}
rule {{ $rule.name }} reads `{{ first $lacking }}`, which this database does not report: choose a fact from docs/reference/autoscaling.md.
  {{- end }}
{{- end }}
{{- $cpu := ((.Values.resources).requests).cpu | default ((.Values.resources).limits).cpu | default "" | toString }}
{{- if and $readsCpu (not .Values.pools) (has $cpu (list "" "100m")) }}
the policy scales by a percentage of the CPU request, but that is missing or the default of 100m, which is for a trial: set resources.requests.cpu.
{{- end }}
{{- if and $targets $db.hasPrimary (eq (int .Values.members) 1) (le (int (($scale.bounds).min | default 1)) 1) }}
policy.scale.target measures the replicas, and one member has none: set members and policy.scale.bounds.min to 3.
{{- end }}
{{- range $scale.schedule }}
  {{- if gt (int64 .min) (int64 $db.mostMembers) }}
policy.scale.schedule asks for {{ .min }} members, but this database has at most {{ $db.mostMembers }}: lower `min`.
  {{- end }}
{{- end }}
{{- if and ($scale.target).connections $db.rules.cautions.connections }}
  {{- $available := include "pilotmesh.availableConnections" . | atoi }}
  {{- if ge (int $scale.target.connections) $available }}
policy.scale.target.connections is never reached, because a server has {{ $available }} for applications: lower it, or raise settings.{{ $db.rules.cautions.connections.setting }}.
  {{- end }}
{{- end }}
{{- with regexFind "^[0-9]+[MGT]i?$" (($scale.volumes).max | toString) }}
  {{- if le (float64 (include "pilotmesh.number" .)) (float64 (include "pilotmesh.number" $.Values.storage.size)) }}
policy.scale.volumes.max is not above storage.size, so the volumes cannot grow: raise it.
  {{- end }}
{{- end }}
{{- end -}}
