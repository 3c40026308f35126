{{/* What the values `backup` and `restoreFrom` add to the pod template, as a patch for pilotmesh.merge. */}}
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
metadata:
  annotations:
    pilotmesh.io/backup: {{ include "pilotmesh.nonEmpty" . | sha256sum | trunc 16 | quote }}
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
{{- if and (.Values.restoreFrom).time (not ($db.rendering).archivesLog) -}}
{{- fail "restoreFrom.time must be omitted, because this database has no log archive: remove the time, and name a backup" -}}
{{- end -}}
{{- with $backup := .Values.backup -}}
{{- if and $db.backsUpItself .credentialsSecret -}}
{{- fail "backup.credentialsSecret must be omitted, because the server writes its own snapshots: list the Secret in keystore" -}}
{{- end -}}
{{- if and $db.backsUpItself .encryptionSecret -}}
{{- fail "backup.encryptionSecret must be omitted, because the server writes its own snapshots: use the object store's encryption" -}}
{{- end -}}
{{- range list "kmsKey" "storageClass" -}}
{{- if and $db.backsUpItself (get $backup .) -}}
{{- fail (printf "backup.%s must be omitted, because the server writes its own snapshots: set it on the bucket" .) -}}
{{- end -}}
{{- end -}}
{{- if and .kmsKey (hasPrefix "az://" .destination) -}}
{{- fail "backup.kmsKey must be omitted for an az:// destination: give the container a default encryption scope" -}}
{{- end -}}
{{- if and (regexMatch "(?i)^(glacier|.*archive)$" (.storageClass | default "")) (not (hasPrefix "gs://" .destination)) -}}
{{- fail "backup.storageClass must be a class that can be read at once, not an archive: for example, STANDARD_IA, GLACIER_IR or Cool" -}}
{{- end -}}
{{- if hasPrefix "file://" .destination -}}
{{- if not .claim }}{{ fail "backup.claim must be set for a file:// destination: name a ReadWriteMany PVC" }}{{ end -}}
{{- $directory := printf "%s/" (trimPrefix "file://" .destination | trimSuffix "/") -}}
{{- range list (printf "%s/" $db.dataDir) "/etc/" "/pilot/" "/pilot-bin/" "/tmp/" "/var/run/" -}}
{{- if or (hasPrefix . $directory) (hasPrefix $directory .) -}}
{{- fail (printf "backup.destination must not overlap %s: for example, use file:///backups" .) -}}
{{- end -}}
{{- end -}}
{{- range list "endpoint" "region" "credentialsSecret" "ambientCredentials" "kmsKey" "storageClass" -}}
{{- if get $backup . }}{{ fail (printf "backup.%s must be omitted for a file:// destination: remove it" .) }}{{ end -}}
{{- end -}}
{{- else if .claim -}}
{{- fail "backup.claim must be omitted unless the destination is file://: remove it" -}}
{{- else if not (or $db.backsUpItself .credentialsSecret .ambientCredentials) -}}
{{- fail "backup.credentialsSecret must be set for an object store: name a Secret, or set backup.ambientCredentials" -}}
{{- end -}}
{{- end -}}
{{- end -}}
