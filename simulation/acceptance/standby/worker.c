/* An idle background worker, which stands in for an extension's job scheduler. */
#include "postgres.h"

#include "fmgr.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "utils/builtins.h"

PG_MODULE_MAGIC;
PG_FUNCTION_INFO_V1(start_worker);

PGDLLEXPORT void run_worker(Datum database) {
    BackgroundWorkerUnblockSignals();
    BackgroundWorkerInitializeConnectionByOid(DatumGetObjectId(database), InvalidOid, 0);
    for (;;) {
        CHECK_FOR_INTERRUPTS();
        pg_usleep(100000);
    }
}

/* The argument is the path of this library. */
Datum start_worker(PG_FUNCTION_ARGS) {
    BackgroundWorker worker = {
        .bgw_name = "scheduler",
        .bgw_flags = BGWORKER_SHMEM_ACCESS | BGWORKER_BACKEND_DATABASE_CONNECTION,
        .bgw_start_time = BgWorkerStart_RecoveryFinished,
        .bgw_restart_time = BGW_NEVER_RESTART,
        .bgw_function_name = "run_worker",
        .bgw_main_arg = ObjectIdGetDatum(MyDatabaseId),
    };
    text_to_cstring_buffer(PG_GETARG_TEXT_PP(0), worker.bgw_library_name, sizeof worker.bgw_library_name);
    PG_RETURN_BOOL(RegisterDynamicBackgroundWorker(&worker, NULL));
}
