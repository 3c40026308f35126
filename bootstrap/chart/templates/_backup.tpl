{{/* What the values `backup`, `restoreFrom` and `follow.archive` add to the pod template, as a patch for pilotmesh.merge. */}}
{{- define "pilotmesh.backupPatch" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- with .Values.backup -}}
{{- $env := list (dict "name" "PILOT_BACKUP_DESTINATION" "value" .destination) -}}
{{- with .endpoint }}{{ $env = append $env (dict "name" "PILOT_BACKUP_ENDPOINT" "value" .) }}{{ end -}}
{{- with .region }}{{ $env = append $env (dict "name" "PILOT_BACKUP_REGION" "value" .) }}{{ end -}}
{{- if .ambientCredentials }}{{ $env = append $env (dict "name" "PILOT_BACKUP_AMBIENT_CREDENTIALS" "value" "true") }}{{ end -}}
{{- $volumes := list -}}
{{- $pilotMounts := list -}}
{{- $databaseMounts := list -}}
{{- range list (list .credentialsSecret "backup-credentials" "CREDENTIALS") (list .encryptionSecret "backup-keys" "ENCRYPTION_KEYS") -}}
{{- if first . -}}
{{- $volume := printf "pilot-%s" (index . 1) -}}
{{- $path := printf "/etc/pilot/%s" (index . 1) -}}
{{- $env = append $env (dict "name" (printf "PILOT_BACKUP_%s" (last .)) "value" $path) -}}
{{- $pilotMounts = append $pilotMounts (dict "name" $volume "mountPath" $path "readOnly" true) -}}
{{- $volumes = append $volumes (dict "name" $volume "secret" (dict "secretName" (first .) "defaultMode" 288)) -}}
{{- end -}}
{{- end -}}
{{- with $.Values.restoreFrom -}}
{{- $source := printf "%s/%s" .cluster (.backup | default "latest") -}}
{{- with .time }}{{ $source = printf "%s@%s" $source . }}{{ end -}}
{{- $env = append $env (dict "name" "PILOT_RESTORE_FROM" "value" $source) -}}
{{- end -}}
{{- with .kmsKey }}{{ $env = append $env (dict "name" "PILOT_BACKUP_KMS_KEY" "value" .) }}{{ end -}}
{{- with .storageClass }}{{ $env = append $env (dict "name" "PILOT_BACKUP_STORAGE_CLASS" "value" .) }}{{ end -}}
{{- if .claim -}}
{{- $mount := dict "name" "pilot-backup" "mountPath" (trimPrefix "file://" .destination | trimSuffix "/") -}}
{{- if $db.backsUpItself }}{{ $databaseMounts = list $mount }}{{ else }}{{ $pilotMounts = append $pilotMounts $mount }}{{ end -}}
{{- $volumes = append $volumes (dict "name" "pilot-backup" "persistentVolumeClaim" (dict "claimName" .claim)) -}}
{{- end -}}
{{- $archive := ($.Values.follow).archive -}}
{{- with $archive | default ($.Values.restoreFrom).source -}}
{{- $use := empty $archive | ternary "restore" "follow" -}}
{{- range list (list .cluster "CLUSTER") (list .delay "DELAY") (list .destination "DESTINATION") (list .endpoint "ENDPOINT") (list .region "REGION") (list .ambientCredentials "AMBIENT_CREDENTIALS") -}}
{{- if first . }}{{ $env = append $env (dict "name" (printf "PILOT_%s_%s" (upper $use) (last .)) "value" (first . | toString)) }}{{ end -}}
{{- end -}}
{{- range list (list .credentialsSecret (print $use "-credentials") "CREDENTIALS") (list .encryptionSecret (print $use "-keys") "ENCRYPTION_KEYS") -}}
{{- if first . -}}
{{- $volume := printf "pilot-%s" (index . 1) -}}
{{- $path := printf "/etc/pilot/%s" (index . 1) -}}
{{- $env = append $env (dict "name" (printf "PILOT_%s_%s" (upper $use) (last .)) "value" $path) -}}
{{- $pilotMounts = append $pilotMounts (dict "name" $volume "mountPath" $path "readOnly" true) -}}
{{- $volumes = append $volumes (dict "name" $volume "secret" (dict "secretName" (first .) "defaultMode" 288)) -}}
{{- end -}}
{{- end -}}
{{- if .claim -}}
{{- $pilotMounts = append $pilotMounts (dict "name" (print "pilot-" $use) "mountPath" (trimPrefix "file://" .destination | trimSuffix "/") "readOnly" true) -}}
{{- $volumes = append $volumes (dict "name" (print "pilot-" $use) "persistentVolumeClaim" (dict "claimName" .claim "readOnly" true)) -}}
{{- end -}}
{{- end -}}
metadata:
  annotations:
    pilotmesh.io/backup: {{ include "pilotmesh.nonEmpty" (omit . "encryption") | sha256sum | trunc 16 | quote }}
    {{- with $archive }}
    pilotmesh.io/follow: {{ include "pilotmesh.nonEmpty" . | sha256sum | trunc 16 | quote }}
    {{- end }}
spec:
  volumes: {{ toJson $volumes }}
  containers:
    - { name: database, volumeMounts: {{ toJson $databaseMounts }} }
  {{- if ne ($.Values.pilot.sidecar | toString) "plain" }}
  initContainers:
  {{- end }}
    - { name: pilot, env: {{ toJson $env }}, volumeMounts: {{ toJson $pilotMounts }} }
{{- end -}}
{{- end -}}

{{/* The rules for these values that the schema cannot express. */}}
{{- define "pilotmesh.checkBackup" -}}
{{- $db := include "pilotmesh.profile" . | fromYaml -}}
{{- if and .Values.restoreFrom (not .Values.backup) -}}
{{- fail "restoreFrom needs backup.destination, where the backup is stored: set it" -}}
{{- end -}}
{{- if and (ne ((.Values.restoreFrom).time | default "latest") "latest") (not ($db.rendering).archivesLog) -}}
{{- fail "restoreFrom.time must be omitted, because this database has no log archive: remove the time, and name a backup" -}}
{{- end -}}
{{- if and (.Values.backup).encryption (or .Values.backup.encryptionSecret .Values.backup.kmsKey) -}}
{{- fail "backup.encryption must be omitted beside a key: remove it, or encryptionSecret and kmsKey" -}}
{{- end -}}
{{- include "pilotmesh.checkDestination" (dict "db" $db "field" "backup" "value" .Values.backup) -}}
{{- $archive := (.Values.follow).archive -}}
{{- if and (kindIs "map" .Values.follow) (eq (empty $archive) (empty (.Values.follow).server)) -}}
{{- fail "follow must have either `server` or `archive`: set exactly one of them" -}}
{{- end -}}
{{- if and $archive (not .Values.backup) -}}
{{- fail "a standby needs a destination of its own, for the time after its promotion: set backup.destination" -}}
{{- end -}}
{{- if and $archive .Values.restoreFrom -}}
{{- fail "follow.archive must not be combined with restoreFrom: remove restoreFrom" -}}
{{- end -}}
{{- with $archive | default (.Values.restoreFrom).source -}}
{{- $field := empty $archive | ternary "restoreFrom.source" "follow.archive" -}}
{{- include "pilotmesh.checkDestination" (dict "db" $db "field" $field "value" .) -}}
{{- $own := $.Values.backup -}}
{{- $one := printf "%s/" (trimSuffix "/" .destination) -}}
{{- $other := printf "%s/" (trimSuffix "/" $own.destination) -}}
{{- if and .claim (or (hasPrefix $one $other) (hasPrefix $other $one)) -}}
{{- fail (printf "%s.destination must not overlap the backup destination: for example, file:///source" $field) -}}
{{- end -}}
{{- $isSameStore := deepEqual (list (trunc 2 $one) .endpoint .region) (list (trunc 2 $other) $own.endpoint $own.region) -}}
{{- if and $db.backsUpItself (or .claim (not $isSameStore)) -}}
{{- fail "restoreFrom.source.destination must be in the same object store as the backups, because the server reads both with one client: give it the same scheme, endpoint and region" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The rules for one destination. Takes the profile as `db`, the destination as `value` and its name as `field`. */}}
{{- define "pilotmesh.checkDestination" -}}
{{- $db := .db -}}
{{- $field := .field -}}
{{- with $backup := .value -}}
{{- if and $db.backsUpItself .credentialsSecret -}}
{{- fail (printf "%s.credentialsSecret must be omitted, because the server writes its own snapshots: list the Secret in keystore" $field) -}}
{{- end -}}
{{- if and $db.backsUpItself .encryptionSecret -}}
{{- fail (printf "%s.encryptionSecret must be omitted, because the server writes its own snapshots: use the object store's encryption" $field) -}}
{{- end -}}
{{- range list "kmsKey" "storageClass" -}}
{{- if and $db.backsUpItself (get $backup .) -}}
{{- fail (printf "%s.%s must be omitted, because the server writes its own snapshots: set it on the bucket" $field .) -}}
{{- end -}}
{{- end -}}
{{- if and .kmsKey (hasPrefix "az://" .destination) -}}
{{- fail (printf "%s.kmsKey must be omitted for an az:// destination: give the container a default encryption scope" $field) -}}
{{- end -}}
{{- if and (regexMatch "(?i)^(glacier|.*archive)$" (.storageClass | default "")) (not (hasPrefix "gs://" .destination)) -}}
{{- fail (printf "%s.storageClass must be a class that can be read at once, not an archive: for example, STANDARD_IA, GLACIER_IR or Cool" $field) -}}
{{- end -}}
{{- if hasPrefix "file://" .destination -}}
{{- if not .claim }}{{ fail (printf "%s.claim must be set for a file:// destination: name a ReadWriteMany PVC" $field) }}{{ end -}}
{{- $directory := printf "%s/" (trimPrefix "file://" .destination | trimSuffix "/") -}}
{{- range list (printf "%s/" $db.dataDir) "/etc/" "/pilot/" "/pilot-bin/" "/tmp/" "/var/run/" -}}
{{- if or (hasPrefix . $directory) (hasPrefix $directory .) -}}
{{- fail (printf "%s.destination must not overlap %s: for example, use file:///backups" $field .) -}}
{{- end -}}
{{- end -}}
{{- range list "endpoint" "region" "credentialsSecret" "ambientCredentials" "kmsKey" "storageClass" -}}
{{- if get $backup . }}{{ fail (printf "%s.%s must be omitted for a file:// destination: remove it" $field .) }}{{ end -}}
{{- end -}}
{{- else if .claim -}}
{{- fail (printf "%s.claim must be omitted unless the destination is file://: remove it" $field) -}}
{{- else if not (or $db.backsUpItself .credentialsSecret .ambientCredentials) -}}
{{- fail (printf "%s.credentialsSecret must be set for an object store: name a Secret, or set ambientCredentials" $field) -}}
{{- end -}}
{{- end -}}
{{- end -}}
