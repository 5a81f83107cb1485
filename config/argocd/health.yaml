# Health checks for Argo CD. Merge them into its ConfigMap:
#
#   kubectl -n argocd patch configmap argocd-cm --patch-file health.yaml
#
# With Argo CD's Helm chart, copy the four keys to configs.cm instead.
data:
  resource.customizations.health.conclave.dev_RaftCluster: &health |
    -- Reasons of Ready that are normal while a change is being applied.
    local progressing = {
      Bootstrapping = true, Restoring = true, CatchingUp = true, RollingOut = true, ScalingOut = true, ScalingIn = true,
      Replacing = true, RecoveringQuorum = true, PodMissing = true, MemberNotReady = true,
      SettingsPending = true, CertificatesMissing = true, Syncing = true, ClusterMissing = true,
      StoreUnavailable = true, SourceEmpty = true, WorkloadMissing = true, Progressing = true, NoKeys = true, ConfigMapMissing = true,
      SecretMissing = true, CandidateBlocked = true, AwaitingChannel = true,
    }
    -- Reasons of a ConfigChannel that a failed change can cause.
    local afterFailure = {Withdrawn = true, Undone = true, AfterWithdrawn = true, AwaitingChannel = true, LayerEmptied = true, RolloutRefused = true}

    local status, conditions = obj.status or {}, {}
    for _, condition in ipairs(status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local function reason(kind)
      return (conditions[kind] or {}).reason
    end

    local ready = conditions.Ready
    if ready == nil or status.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "Waiting for the Conclave operator"}
    end

    -- A ConfigSet's health is the verdict on its keys.
    if obj.kind == "ConfigSet" and ready.reason ~= "SyncPaused" then
      -- Failed keys stay Reconciling if their revert may not change the ConfigSet. A sync has no timeout, and would block their revert.
      local why = reason("Reconciling")
      local failed = why == "KeysWithdrawn" or why == "KeysRefused" or why == "ContentRejected"
      for kind, health in pairs({Stalled = "Degraded", Reconciling = failed and "Degraded" or "Progressing"}) do
        local verdict = conditions[kind] or {}
        if verdict.status == "True" then
          return {status = health, message = verdict.reason .. ": " .. (verdict.message or "")}
        end
      end
    end

    -- An export's mistake, such as a misspelled name, has outlasted the time for the rest of its commit.
    if obj.kind == "ConfigExport" and (conditions.Stalled or {}).status == "True" then
      return {status = "Degraded", message = ready.reason .. ": " .. (ready.message or "")}
    end

    local health = "Degraded"
    -- A store that is open by omission works. Degraded would block the ConfigSets of later sync waves.
    local works = ready.status == "True" or ready.reason == "AccessUndeclared"
    local rolloutTimedOut = reason("MembersUpdated") == "MemberNotReady"
    if ready.reason == "SyncPaused" or ready.reason == "RolloutPaused" or ready.reason == "MembershipPaused" or ready.reason == "AwaitingApproval" then
      health = "Suspended"
    elseif works and reason("Paused") == "PausedBySpec" then
      health = "Suspended"
    elseif works or ready.reason == "Replaced" then
      health = "Healthy" -- A replaced ConfigSet must not block its own pruning.
    elseif status.awaited and afterFailure[ready.reason] then
      -- The ConfigSet gives the verdict. A commit doesn't change the channel's generation, so Degraded
      -- would fail the revert. Progressing would keep the failed sync from ending.
      health = "Healthy"
    elseif ready.status == "Unknown" or progressing[ready.reason] and not rolloutTimedOut then
      health = "Progressing"
    end
    return {status = health, message = ready.reason .. ": " .. (ready.message or "")}
  resource.customizations.health.conclave.dev_ConfigSet: *health
  resource.customizations.health.conclave.dev_ConfigExport: *health
  resource.customizations.health.conclave.dev_ConfigChannel: *health
