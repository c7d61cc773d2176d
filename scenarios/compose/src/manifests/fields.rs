//! The fields of the translated kinds, in the notation of [`crate::project::fields`].
//!
//! A simulation has no nodes, API server, registry or outside traffic, so the fields for
//! scheduling, credentials, pulling and load balancers are irrelevant.

use crate::project::fields::{EMPTY, Mapping};

pub const MAPPINGS: &[Mapping] = &[
    // Objects
    Mapping {
        name: "Object",
        modeled: "apiVersion:version kind:text metadata:Metadata",
        ..EMPTY
    },
    Mapping {
        name: "Metadata",
        base: "Labels",
        modeled: "generateName:text name:subdomain namespace:name ownerReferences:[Owner]",
        ..EMPTY
    },
    Mapping {
        name: "TemplateMetadata",
        base: "Labels",
        irrelevant: "generateName:text name:text namespace:text ownerReferences",
        ..EMPTY
    },
    Mapping {
        name: "Labels",
        modeled: "annotations:{text}={} labels:{label}={}",
        irrelevant: "creationTimestamp deletionGracePeriodSeconds deletionTimestamp finalizers \
            generation managedFields resourceVersion selfLink uid",
        ..EMPTY
    },
    Mapping {
        name: "Owner",
        modeled: "kind:text name:text",
        irrelevant: "apiVersion blockOwnerDeletion controller uid",
        ..EMPTY
    },
    Mapping {
        name: "ConfigMap",
        base: "Object",
        modeled: "data:{text} binaryData:{text}",
        irrelevant: "immutable:bool",
        ..EMPTY
    },
    Mapping {
        name: "Secret",
        base: "Object",
        modeled: "data:{text} stringData:{text}",
        irrelevant: "immutable:bool type:text",
        ..EMPTY
    },
    Mapping {
        name: "Selector",
        modeled: "matchLabels:{label} matchExpressions:[Requirement]",
        ..EMPTY
    },
    Mapping {
        name: "Requirement",
        modeled: "key!:text operator!:In|NotIn|Exists|DoesNotExist values:[text]",
        ..EMPTY
    },
    // Controllers. They own exactly their template's pods, so their selectors are only validated.
    Mapping {
        name: "DaemonSet",
        base: "Object",
        modeled: "spec:DaemonSetSpec",
        irrelevant: "status",
        ..EMPTY
    },
    Mapping {
        name: "Deployment",
        base: "Object",
        modeled: "spec:DeploymentSpec",
        irrelevant: "status",
        ..EMPTY
    },
    Mapping {
        name: "ReplicaSet",
        base: "Object",
        modeled: "spec:ReplicaSetSpec",
        irrelevant: "status",
        ..EMPTY
    },
    Mapping {
        name: "StatefulSet",
        base: "Object",
        modeled: "spec:StatefulSetSpec",
        irrelevant: "status",
        ..EMPTY
    },
    Mapping {
        name: "Job",
        base: "Object",
        modeled: "spec:JobSpec",
        irrelevant: "status",
        ..EMPTY
    },
    Mapping {
        name: "Controller",
        modeled: "template:Template",
        irrelevant: "selector:Selector",
        ignored: "minReadySeconds:int=0",
        ..EMPTY
    },
    Mapping {
        name: "DaemonSetSpec",
        base: "Controller",
        modeled: "updateStrategy:DaemonSetStrategy",
        irrelevant: "revisionHistoryLimit:int",
        ..EMPTY
    },
    Mapping {
        name: "DaemonSetStrategy",
        modeled: "type:OnDelete|RollingUpdate=RollingUpdate rollingUpdate:DaemonSetRollout",
        ..EMPTY
    },
    Mapping {
        name: "DaemonSetRollout",
        modeled: "maxSurge:count=0 maxUnavailable:count=1",
        ..EMPTY
    },
    Mapping {
        name: "ReplicaSetSpec",
        base: "Controller",
        modeled: "replicas:int=1",
        ..EMPTY
    },
    Mapping {
        name: "DeploymentSpec",
        base: "ReplicaSetSpec",
        modeled: "strategy:DeploymentStrategy",
        irrelevant: "progressDeadlineSeconds:int revisionHistoryLimit:int",
        ignored: "paused:bool",
        ..EMPTY
    },
    Mapping {
        name: "DeploymentStrategy",
        modeled: "type:Recreate|RollingUpdate=RollingUpdate rollingUpdate:DeploymentRollout",
        ..EMPTY
    },
    Mapping {
        name: "DeploymentRollout",
        modeled: "maxSurge:count=25% maxUnavailable:count=25%",
        ..EMPTY
    },
    Mapping {
        name: "StatefulSetSpec",
        base: "ReplicaSetSpec",
        modeled: "ordinals:Ordinals podManagementPolicy:OrderedReady|Parallel=OrderedReady \
            serviceName:name updateStrategy:StatefulSetStrategy \
            volumeClaimTemplates:[PersistentVolumeClaim]",
        irrelevant: "persistentVolumeClaimRetentionPolicy revisionHistoryLimit:int",
        ..EMPTY
    },
    Mapping {
        name: "Ordinals",
        modeled: "start:int=0",
        ..EMPTY
    },
    Mapping {
        name: "StatefulSetStrategy",
        modeled: "type:OnDelete|RollingUpdate=RollingUpdate rollingUpdate:StatefulSetRollout",
        ..EMPTY
    },
    Mapping {
        name: "StatefulSetRollout",
        modeled: "maxUnavailable:count=1 partition:int=0",
        ..EMPTY
    },
    Mapping {
        name: "JobSpec",
        modeled: "backoffLimit:int=6 completions:int parallelism:int=1 template:Template",
        irrelevant: "manualSelector:bool selector:Selector ttlSecondsAfterFinished:int",
        ignored: "activeDeadlineSeconds:int backoffLimitPerIndex:int \
            completionMode:Indexed|NonIndexed=NonIndexed \
            managedBy:text=kubernetes.io/job-controller maxFailedIndexes:int podFailurePolicy \
            podReplacementPolicy:Failed|TerminatingOrFailed=TerminatingOrFailed successPolicy \
            suspend:bool",
        ..EMPTY
    },
    Mapping {
        name: "Template",
        modeled: "metadata:TemplateMetadata={} spec:PodSpec",
        ..EMPTY
    },
    // Pods
    Mapping {
        name: "Pod",
        base: "Object",
        modeled: "spec:PodSpec",
        irrelevant: "status",
        ..EMPTY
    },
    Mapping {
        name: "PodSpec",
        modeled: "containers:[Container] enableServiceLinks:bool=true hostname:name \
            initContainers:[Container] restartPolicy:Always|Never|OnFailure \
            securityContext:PodSecurity={} serviceAccount:text serviceAccountName:text \
            subdomain:name terminationGracePeriodSeconds:int=30 volumes:[Volume]",
        irrelevant: "affinity automountServiceAccountToken:bool imagePullSecrets:[PullSecret] \
            nodeName:text nodeSelector:{label} os overhead preemptionPolicy priority \
            priorityClassName:text schedulerName:text tolerations:[] \
            topologySpreadConstraints:[]",
        ignored: "activeDeadlineSeconds:int dnsConfig \
            dnsPolicy:text=ClusterFirst|ClusterFirstWithHostNet \
            ephemeralContainers hostAliases:[] hostIPC:bool hostUsers:bool=true hostnameOverride \
            readinessGates resourceClaims resources runtimeClassName schedulingGates \
            setHostnameAsFQDN:bool shareProcessNamespace:bool",
        refused: &[(
            "hostNetwork:bool hostPID:bool",
            "a simulation has no nodes; remove the field",
        )],
        ..EMPTY
    },
    Mapping {
        name: "PullSecret",
        irrelevant: "name:text",
        ..EMPTY
    },
    Mapping {
        name: "Security",
        modeled: "runAsGroup:int runAsNonRoot:bool runAsUser:int",
        irrelevant: "appArmorProfile:Profile seLinuxOptions seccompProfile:Profile \
            windowsOptions",
        ..EMPTY
    },
    Mapping {
        name: "Profile",
        irrelevant: "type:Localhost|RuntimeDefault|Unconfined",
        ignored: "localhostProfile:text",
        ..EMPTY
    },
    Mapping {
        name: "PodSecurity",
        base: "Security",
        modeled: "fsGroup:int supplementalGroups:[int]",
        irrelevant: "fsGroupChangePolicy:Always|OnRootMismatch seLinuxChangePolicy",
        ignored: "supplementalGroupsPolicy:Merge|Strict=Merge sysctls:[]",
        ..EMPTY
    },
    // Containers. An image's setuid bits are dropped, so no process can gain privileges.
    Mapping {
        name: "ContainerSecurity",
        base: "Security",
        modeled: "readOnlyRootFilesystem:bool=false",
        irrelevant: "allowPrivilegeEscalation:bool",
        ignored: "capabilities privileged:bool procMount:Default|Unmasked=Default",
        ..EMPTY
    },
    Mapping {
        name: "Container",
        modeled: "args:[text] command:[text] env:[Variable] envFrom:[Variables] image:text \
            lifecycle:Lifecycle livenessProbe:Probe name:name ports:[ContainerPort] \
            readinessProbe:Probe resources:Resources={} restartPolicy:text \
            securityContext:ContainerSecurity={} startupProbe:Probe volumeMounts:[Mount] \
            workingDir:text",
        irrelevant: "imagePullPolicy:Always|IfNotPresent|Never resizePolicy stdinOnce:bool \
            terminationMessagePath:text terminationMessagePolicy:FallbackToLogsOnError|File",
        ignored: "restartPolicyRules stdin:bool tty:bool",
        refused: &[(
            "volumeDevices",
            "simulated hosts have no block devices; mount a file system",
        )],
        ..EMPTY
    },
    Mapping {
        name: "ContainerPort",
        modeled: "containerPort!:port name:port-name",
        irrelevant: "protocol:SCTP|TCP|UDP=TCP",
        ignored: "hostIP:text hostPort:port=0",
        ..EMPTY
    },
    Mapping {
        name: "Resources",
        modeled: "limits:{quantity} requests:{quantity}",
        ignored: "claims",
        label: "resources.{}",
        ..EMPTY
    },
    Mapping {
        name: "Variable",
        modeled: "name:variable value:text valueFrom:VariableSource",
        ..EMPTY
    },
    Mapping {
        name: "Downward",
        modeled: "fieldRef:FieldReference resourceFieldRef:ResourceReference",
        ..EMPTY
    },
    Mapping {
        name: "VariableSource",
        base: "Downward",
        modeled: "configMapKeyRef:KeyReference secretKeyRef:KeyReference",
        refused: &[("fileKeyRef", "use a ConfigMap, a Secret or a field")],
        ..EMPTY
    },
    Mapping {
        name: "FieldReference",
        modeled: "fieldPath:text",
        irrelevant: "apiVersion:text=v1",
        ..EMPTY
    },
    Mapping {
        name: "ResourceReference",
        modeled: "containerName:text divisor:quantity=0 resource:text",
        ..EMPTY
    },
    Mapping {
        name: "Reference",
        modeled: "name:text optional:bool=false",
        ..EMPTY
    },
    Mapping {
        name: "KeyReference",
        base: "Reference",
        modeled: "key:text",
        ..EMPTY
    },
    Mapping {
        name: "Variables",
        modeled: "configMapRef:Reference prefix:text secretRef:Reference",
        ..EMPTY
    },
    // Probes and hooks. Zero selects a probe's default.
    Mapping {
        name: "Probe",
        modeled: "exec:Exec failureThreshold:int=0|3 grpc:Grpc httpGet:Http \
            initialDelaySeconds:int=0 periodSeconds:int=0|10 successThreshold:int=0|1 \
            tcpSocket:Tcp timeoutSeconds:int=0|1",
        ignored: "terminationGracePeriodSeconds:int",
        label: "a probe's {}",
        ..EMPTY
    },
    Mapping {
        name: "Exec",
        modeled: "command:[text]",
        ..EMPTY
    },
    Mapping {
        name: "Tcp",
        modeled: "host:text port:target",
        ..EMPTY
    },
    Mapping {
        name: "Http",
        base: "Tcp",
        modeled: "httpHeaders:[Header] path:text=/ scheme:HTTP|HTTPS=HTTP",
        ..EMPTY
    },
    Mapping {
        name: "Header",
        modeled: "name:text value:text",
        ..EMPTY
    },
    Mapping {
        name: "Grpc",
        modeled: "port:port",
        ignored: "service:text",
        label: "a gRPC probe's {}",
        ..EMPTY
    },
    Mapping {
        name: "Lifecycle",
        modeled: "preStop:PreStop",
        ignored: "postStart stopSignal",
        ..EMPTY
    },
    Mapping {
        name: "PreStop",
        modeled: "exec:Exec sleep:Sleep",
        ignored: "httpGet tcpSocket",
        label: "a preStop hook's {}",
        ..EMPTY
    },
    Mapping {
        name: "Sleep",
        modeled: "seconds:int",
        ..EMPTY
    },
    // Volumes
    Mapping {
        name: "Mount",
        modeled: "mountPath:text name:text readOnly:bool=false subPath:path subPathExpr:path",
        irrelevant: "recursiveReadOnly",
        ignored: "mountPropagation:Bidirectional|HostToContainer|None=None",
        ..EMPTY
    },
    Mapping {
        name: "Volume",
        modeled: "configMap:ConfigMapVolume downwardAPI:DownwardVolume emptyDir:EmptyDirectory \
            name:name persistentVolumeClaim:ClaimVolume projected:ProjectedVolume \
            secret:SecretVolume",
        irrelevant: "ephemeral:EphemeralVolume",
        ignored: "awsElasticBlockStore azureDisk azureFile cephfs cinder csi fc flexVolume flocker \
            gcePersistentDisk gitRepo glusterfs hostPath image iscsi nfs photonPersistentDisk \
            portworxVolume quobyte rbd scaleIO storageos vsphereVolume",
        label: "the contents of a {} volume",
        ..EMPTY
    },
    Mapping {
        name: "EmptyDirectory",
        ignored: "medium:text sizeLimit:quantity",
        label: "emptyDir.{}",
        ..EMPTY
    },
    Mapping {
        name: "ClaimVolume",
        modeled: "claimName!:text readOnly:bool=false",
        ..EMPTY
    },
    Mapping {
        name: "EphemeralVolume",
        irrelevant: "volumeClaimTemplate:ClaimTemplate",
        ..EMPTY
    },
    Mapping {
        name: "ClaimTemplate",
        irrelevant: "metadata spec:ClaimSpec",
        ..EMPTY
    },
    Mapping {
        name: "Files",
        ignored: "defaultMode:mode=420",
        ..EMPTY
    },
    Mapping {
        name: "ConfigMapVolume",
        base: "Files",
        modeled: "items:[KeyFile] name:text optional:bool=false",
        ..EMPTY
    },
    Mapping {
        name: "SecretVolume",
        base: "Files",
        modeled: "items:[KeyFile] optional:bool=false secretName:text",
        ..EMPTY
    },
    Mapping {
        name: "DownwardVolume",
        base: "Files",
        modeled: "items:[DownwardFile]",
        ..EMPTY
    },
    Mapping {
        name: "ProjectedVolume",
        base: "Files",
        modeled: "sources:[Projection]",
        ..EMPTY
    },
    Mapping {
        name: "Projection",
        modeled: "configMap:KeyProjection downwardAPI:DownwardProjection secret:KeyProjection",
        ignored: "clusterTrustBundle podCertificate serviceAccountToken",
        label: "a projected {}",
        ..EMPTY
    },
    Mapping {
        name: "KeyProjection",
        base: "Reference",
        modeled: "items:[KeyFile]",
        ..EMPTY
    },
    Mapping {
        name: "DownwardProjection",
        modeled: "items:[DownwardFile]",
        ..EMPTY
    },
    Mapping {
        name: "KeyFile",
        modeled: "key!:text path!:path",
        ignored: "mode:mode=420",
        label: "a file's {}",
        ..EMPTY
    },
    Mapping {
        name: "DownwardFile",
        base: "Downward",
        modeled: "path:path",
        ignored: "mode:mode=420",
        label: "a file's {}",
        ..EMPTY
    },
    Mapping {
        name: "PersistentVolumeClaim",
        base: "Object",
        irrelevant: "spec:ClaimSpec status",
        ..EMPTY
    },
    Mapping {
        name: "ClaimSpec",
        irrelevant: "accessModes:[text] resources selector storageClassName:text \
            volumeAttributesClassName:text volumeName:text",
        ignored: "dataSource dataSourceRef volumeMode:Block|Filesystem=Filesystem",
        ..EMPTY
    },
    // Services and disruption budgets
    Mapping {
        name: "Service",
        base: "Object",
        modeled: "spec:ServiceSpec",
        irrelevant: "status",
        ..EMPTY
    },
    Mapping {
        name: "ServiceSpec",
        modeled: "clusterIP:address externalName:text ipFamilies:[text] \
            ipFamilyPolicy:PreferDualStack|RequireDualStack|SingleStack=SingleStack \
            ports:[ServicePort] publishNotReadyAddresses:bool=false selector:{label}={}",
        irrelevant: "allocateLoadBalancerNodePorts:bool clusterIPs \
            externalTrafficPolicy:Cluster|Local healthCheckNodePort:int loadBalancerClass \
            loadBalancerIP loadBalancerSourceRanges sessionAffinityConfig trafficDistribution \
            type:ClusterIP|ExternalName|LoadBalancer|NodePort=ClusterIP",
        ignored: "externalIPs internalTrafficPolicy:Cluster|Local=Cluster \
            sessionAffinity:ClientIP|None=None",
        ..EMPTY
    },
    Mapping {
        name: "ServicePort",
        modeled: "name:name port:port protocol:SCTP|TCP|UDP=TCP targetPort:target=0",
        irrelevant: "appProtocol:text nodePort:port=0",
        ..EMPTY
    },
    Mapping {
        name: "PodDisruptionBudget",
        base: "Object",
        modeled: "spec:BudgetSpec",
        irrelevant: "status",
        ..EMPTY
    },
    Mapping {
        name: "BudgetSpec",
        modeled: "maxUnavailable:count minAvailable:count selector:Selector",
        ignored: "unhealthyPodEvictionPolicy:AlwaysAllow|IfHealthyBudget=IfHealthyBudget",
        ..EMPTY
    },
];
