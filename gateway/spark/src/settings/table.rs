//! Every setting of Spark and Delta Lake, with its default and its verdict. Pure.

use super::verdict::Verdict::{Catalog, DefaultOnly, FailsInstead, Honoured, NoEffect, Warned};
use super::verdict::{EVERY_STATEMENT, OLD_DATES, PATH_WITHOUT_SCHEME, SPELLING, SettingRow};

const UNSET: &str = "unset it";
const FILE_READS: &str = "read:csv read:json read:parquet read:text read:avro read:orc read:xml";
const WRITES: &str = "table insert update delete merge vacuum restore write:delta";

/// A key has the row that names it, or else the one with its longest prefix.
pub const SETTINGS: &[SettingRow] = &[
    // What the gateway and the engine go by.
    SettingRow {
        prefix: "spark.sql.",
        keys: "ansi.enabled=true session.timeZone=UTC mapKeyDedupPolicy=EXCEPTION \
               sources.partitionOverwriteMode=STATIC variable.substitute=true warehouse.dir sources.default=delta \
               legacy.consecutiveStringLiterals.enabled=false legacy.charVarcharAsString=false \
               storeAssignmentPolicy=ANSI",
        verdict: Honoured,
    },
    SettingRow {
        prefix: "spark.databricks.delta.",
        keys: "schema.autoMerge.enabled=false retentionDurationCheck.enabled=true commitInfo.userMetadata \
               write.txnAppId write.txnVersion replaceWhere.constraintCheck.enabled=true properties.defaults.* \
               optimize.maxFileSize vacuum.logging.enabled changeDataFeed.timestampOutOfRange.enabled=false \
               dml.insert.dfByName.allowImplicitCasts=false",
        verdict: Honoured,
    },
    SettingRow {
        prefix: "spark.",
        keys: "app.name=Lake master lake.* hadoop.fs.s3a.* submit.pyFiles files executorEnv.* \
               hadoop.fs.azure.* hadoop.fs.gs.* hadoop.google.cloud.auth.* \
               hadoop.mapreduce.fileoutputcommitter.marksuccessfuljobs",
        verdict: Honoured,
    },
    SettingRow { prefix: "fs.", keys: "s3a.* azure.* gs.*", verdict: Honoured },
    SettingRow { prefix: "google.cloud.auth.", keys: "*", verdict: Honoured },
    SettingRow {
        prefix: "spark.sql.legacy.",
        keys: "codingErrorAction=false decimal.retainFractionDigitsOnTruncate=false",
        verdict: Honoured,
    },
    // Defaults for the options of readers and writers.
    SettingRow {
        prefix: "spark.sql.",
        keys: "parquet.inferTimestampNTZ.enabled=true parquet.outputTimestampType=INT96 parquet.writeLegacyFormat=false \
               avro.compression.codec=snappy orc.mergeSchema=false orc.compression.codec=snappy \
               parquet.mergeSchema=false parquet.compression.codec=snappy columnNameOfCorruptRecord=_corrupt_record \
               csv.parser.columnPruning.enabled=true sources.partitionColumnTypeInference.enabled=true \
               json.enableExactStringParsing=true files.ignoreCorruptFiles=false \
               files.ignoreMissingFiles=false files.maxRecordsPerFile=0",
        verdict: Honoured,
    },
    SettingRow { prefix: "spark.sql.", keys: "jsonGenerator.ignoreNullFields=true", verdict: Honoured },
    // What clients go by. Unlike in Spark, plans are not compressed, and rows up to 16 MiB come with the query.
    SettingRow {
        prefix: "spark.",
        keys: "connect.session.planCompression.defaultAlgorithm=NONE connect.session.planCompression.threshold=-1 \
               python.sql.dataFrameDebugging.enabled=true",
        verdict: Honoured,
    },
    SettingRow {
        prefix: "spark.sql.",
        keys: "connect.serverStacktrace.enabled=false execution.arrow.pyspark.enabled=true \
               execution.arrow.maxRecordsPerBatch=10000 \
               execution.arrow.pyspark.selfDestruct.enabled=false execution.arrow.useLargeVarTypes=false \
               execution.pandas.convertToArrowArraySafely=false execution.pandas.inferPandasDictAsMap=false \
               execution.pandas.structHandlingMode=legacy execution.pyspark.binaryAsBytes=true \
               execution.pythonUDF.arrow.enabled=true execution.pythonUDTF.arrow.enabled=false \
               pyspark.inferNestedDictAsStruct.enabled=false pyspark.jvmStacktrace.enabled=false \
               pyspark.legacy.inferArrayTypeFromFirstElement.enabled=false \
               pyspark.legacy.inferMapTypeFromFirstPair.enabled=false pyspark.plotting.max_rows=1000 \
               repl.eagerEval.enabled=false repl.eagerEval.maxNumRows=20 repl.eagerEval.truncate=20 \
               session.localRelationBatchOfChunksSizeBytes=67108864 session.localRelationCacheThreshold=16777216 \
               session.localRelationChunkSizeBytes=16777216 session.localRelationChunkSizeRows=100000 \
               session.localRelationSizeLimit=1073741824",
        verdict: Honoured,
    },
    // The JVM, the cluster, and keys of the program's own.
    SettingRow { prefix: "", keys: "*", verdict: NoEffect },
    // Tuning, logging, and the layout of files.
    SettingRow {
        prefix: "spark.sql.",
        keys: "shuffle.partitions=200 adaptive.enabled=true adaptive.coalescePartitions.enabled=true \
               adaptive.skewJoin.enabled=true adaptive.advisoryPartitionSizeInBytes=67108864b \
               autoBroadcastJoinThreshold=10485760b broadcastTimeout=300 catalogImplementation=in-memory \
               cbo.enabled=false codegen.wholeStage=true debug.maxToStringFields=25 \
               execution.arrow.pyspark.fallback.enabled=true \
               files.maxPartitionBytes=134217728b files.openCostInBytes=4194304b \
               join.preferSortMergeJoin=true optimizer.dynamicPartitionPruning.enabled=true \
               parquet.filterPushdown=true adaptive.* addPartitionInBatch.* alwaysInlineCommonExpr analyzer.* \
               artifact.* avro.* broadcast* bucketing.* cache.* cartesianProductExec.* cbo.* classic.* cli.* \
               codegen.* columnVector.* connect.* constraintPropagation.* csv.filterPushdown.* \
               csv.parser.inputBufferSize cte* dataFrameQueryContext.* dataSource.* dataframeCache.* \
               datetime.java8API.* debug* defaultCacheStorageLevel defaultSizeInBytes \
               defaultUrlStreamHandlerFactory.* dropDuplicates.* error.* event.* exchange.* execution.* \
               experimental.* expressionTreeChangeLog.* extendedExplainProviders extensions* files.maxPartitionNum \
               files.minPartitionNum filesourceTableRelationCacheSize hive.* inMemory* join.* json.filterPushdown.* \
               json.useUnsafeRow lazySetOperatorOutput.* leafNodeDefaultParallelism lightweightPlanChangeValidation \
               limit.* mapZipWithUsesJavaCollections maven.* max* metadataCacheTTLSeconds nameResolutionLog.* \
               objectHashAggregate.* optimize* orc.* orderingAwareLimitOffset parquet.aggregatePushdown \
               parquet.columnarReaderBatchSize parquet.enable* parquet.fieldId.write.* parquet.filterPushdown.* \
               parquet.output.* parquet.pushdown.* parquet.recordLevelFilter.* parquet.respectSummaryFiles \
               parser.eager* parser.manageParserCaches parser.parserDfa* pipelines.* \
               planChange* planner.* protobuf.* pyspark.* python.* queryExecutionListeners redaction.* \
               requireAllClusterKeys* resultQueryStage.* session.localRelation* sessionWindow.* shuffle* sort* \
               sources.* stackTracesInDataFrameContext statistics.* streaming.* subexpressionElimination.* subquery.* \
               thriftServer.* thriftserver.* truncateTable.* ui.* unionOutputPartitioning useCommonExprIdForAlias \
               variant.* window*",
        verdict: NoEffect,
    },
    SettingRow {
        prefix: "spark.databricks.delta.",
        keys: "alwaysCollectStats.* autoCompact.* autoOptimize.* checkLatestSchemaOnRead checkpoint* \
               commitInfo.enabled commitLock.* commitStats.* commitValidation.* delete.deletionVectors.* \
               deletionVectors.* delta.log.cache* history.* import.* logStore.* max* \
               merge.deletionVectors.* merge.enableLowShuffle \
               merge.materializeSource* merge.optimize* merge.repartitionBeforeWrite.* optimize* preview.* sampling.* \
               snapshot* stalenessLimit stats.* update.deletionVectors.* vacuum.parallelDelete.* writeChecksumFile.*",
        verdict: NoEffect,
    },
    // Delta Lake reads the two versions only below `properties.defaults`, and the features that Lake drops need no history.
    SettingRow {
        prefix: "spark.databricks.delta.",
        keys: "minReaderVersion minWriterVersion tableFeatures.fastDropFeature.*",
        verdict: NoEffect,
    },
    // Lake writes today's calendar and no mark of the old one, so readers get the dates that were written.
    SettingRow {
        prefix: "spark.sql.",
        keys: "parquet.datetimeRebaseModeInWrite=CORRECTED parquet.int96RebaseModeInWrite=CORRECTED \
               legacy.parquet.datetimeRebaseModeInWrite legacy.parquet.int96RebaseModeInWrite legacy.avro.*",
        verdict: NoEffect,
    },
    // All tables are Delta tables.
    SettingRow {
        prefix: "spark.sql.legacy.",
        keys: "createHiveTableByDefault* setCommandRejectsSparkCoreConfs useV1Command",
        verdict: NoEffect,
    },
    // They decide whether Spark accepts a statement or a file, not what comes of it.
    SettingRow {
        prefix: "spark.sql.",
        keys: "allowNamedFunctionArguments ansi.enforceReservedKeywords binByRelationOperator.* collation.* \
               defaultColumn.* dropTableOnView.* geospatial.* insertInto* kafka.* legacy.allow* legacy.db2.* \
               legacy.hive.* legacy.mssqlserver.* legacy.mysql.* legacy.oracle.* operatorPipeSyntaxEnabled \
               pivotMaxValues reflect.* runSQLOnFiles script* selfJoinAutoResolveAmbiguity timeType.* \
               transposeMaxValues tvf.* udt.* view.* xml.*",
        verdict: FailsInstead,
    },
    SettingRow {
        prefix: "spark.databricks.delta.",
        keys: "allowArbitraryProperties.* formatCheck.* partitionColumnValidity.* replaceWhere.* schema.typeCheck.*",
        verdict: FailsInstead,
    },
    SettingRow {
        prefix: "",
        keys: "hive.metastore.uris spark.hive.metastore.uris spark.hadoop.hive.metastore.uris",
        verdict: Warned(
            "names of tables are kept in the warehouse, unless the program starts with spark.lake.useMetastore=true",
        ),
    },
    SettingRow {
        prefix: "",
        keys: "spark.hadoop.javax.jdo.option.ConnectionURL",
        verdict: Warned("names of tables are kept in the warehouse; register others with CREATE TABLE … LOCATION"),
    },
    SettingRow {
        prefix: "spark.sql.",
        keys: "crossJoin.enabled=true",
        verdict: Warned("joins without a condition always run"),
    },
    SettingRow {
        prefix: "spark.scheduler.",
        keys: "pool allocation.file",
        verdict: Warned("the --pools-file of masters and gateways gives each user or token its pool"),
    },
    // Every key of Spark 4.3 has another row.
    SettingRow {
        prefix: "spark.sql.",
        keys: "*",
        verdict: Warned("Spark 4 has no such setting either; check its spelling"),
    },
    SettingRow { prefix: "spark.sql.", keys: "catalog.*", verdict: Catalog },
    SettingRow { prefix: "spark.sql.", keys: "catalog.spark_catalog catalog.spark_catalog.*", verdict: NoEffect },
    SettingRow {
        prefix: "spark.sql.catalog.spark_catalog.",
        keys: "warehouse uri",
        verdict: DefaultOnly {
            triggers: "iceberg write:iceberg",
            remedy: "its tables are in spark.sql.warehouse.dir and in no metastore: unset it, or set that to the same folder",
        },
    },
    SettingRow {
        prefix: "spark.sql.catalog.spark_catalog.",
        keys: "type=hive|hadoop catalog-impl=org.apache.iceberg.hive.HiveCatalog|org.apache.iceberg.hadoop.HadoopCatalog",
        verdict: DefaultOnly {
            triggers: "table insert update delete merge",
            remedy: "Lake commits to no other catalog: unset it, and the gateway serves the tables as a REST catalog",
        },
    },
    // `LEGACY` is honoured by the functions that take a pattern.
    SettingRow {
        prefix: "spark.sql.legacy.",
        keys: "timeParserPolicy=CORRECTED|EXCEPTION",
        verdict: DefaultOnly {
            triggers: "job:option:dateformat job:option:timestampformat job:to_date job:to_timestamp \
                       job:unix_timestamp job:try_to_date job:try_to_timestamp",
            remedy: "unset it, or convert strings with to_date or to_timestamp outside of streams",
        },
    },
    SettingRow {
        prefix: "spark.sql.",
        keys: "parquet.datetimeRebaseModeInRead=CORRECTED|EXCEPTION parquet.int96RebaseModeInRead=CORRECTED|EXCEPTION \
               legacy.parquet.datetimeRebaseModeInRead=CORRECTED|EXCEPTION \
               legacy.parquet.int96RebaseModeInRead=CORRECTED|EXCEPTION",
        verdict: DefaultOnly {
            triggers: OLD_DATES,
            remedy: "unset it, because Lake converts dates before 1582 where the file says that Spark 2.4 or later wrote them so",
        },
    },
    SettingRow {
        prefix: "spark.sql.",
        keys: "caseSensitive=false",
        verdict: DefaultOnly { triggers: SPELLING, remedy: "give the columns names that differ in more than case" },
    },
    SettingRow {
        prefix: "spark.sql.",
        keys: "parquet.binaryAsString=false parquet.fieldId.read.enabled=false \
               parquet.fieldId.read.ignoreMissing=false \
               parquet.int96AsTimestamp=true parquet.int96TimestampConversion=false legacy.parquet.nanosAsLong=false",
        verdict: DefaultOnly { triggers: "read:parquet", remedy: "unset it, and cast the columns" },
    },
    SettingRow {
        prefix: "spark.sql.",
        keys: "legacy.csv.enableDateTimeParsingFallback \
               legacy.nullValueWrittenAsQuotedEmptyStringCsv=false",
        verdict: DefaultOnly { triggers: "read:csv write:csv from_csv to_csv", remedy: UNSET },
    },
    SettingRow {
        prefix: "spark.sql.",
        keys: "json.enablePartialResults=true \
               legacy.json.allowEmptyString.enabled=false legacy.json.enableDateTimeParsingFallback",
        verdict: DefaultOnly { triggers: "read:json from_json", remedy: UNSET },
    },
    SettingRow {
        prefix: "spark.sql.",
        keys: "files.ignoreInvalidPartitionPaths=false",
        verdict: DefaultOnly { triggers: FILE_READS, remedy: "unset it, and give the reader a schema" },
    },
    SettingRow {
        prefix: "spark.hadoop.",
        keys: "mapreduce.input.fileinputformat.input.dir.recursive=false",
        verdict: DefaultOnly { triggers: FILE_READS, remedy: "use the option recursiveFileLookup" },
    },
    SettingRow {
        prefix: "spark.hadoop.",
        keys: "fs.defaultFS=file:///|file://|file:/",
        verdict: DefaultOnly { triggers: PATH_WITHOUT_SCHEME, remedy: "write whole URLs, as with file:// or s3a://" },
    },
    SettingRow {
        prefix: "spark.sql.legacy.",
        keys: "sizeOfNull=true",
        verdict: DefaultOnly {
            triggers: "size cardinality",
            remedy: "unset it, and use array_size, which gives NULL for NULL",
        },
    },
    SettingRow {
        prefix: "spark.sql.legacy.",
        keys: "statisticalAggregate=false",
        verdict: DefaultOnly {
            triggers: "std stddev stddev_samp variance var_samp covar_samp corr skewness kurtosis",
            remedy: UNSET,
        },
    },
    SettingRow {
        prefix: "spark.sql.legacy.",
        keys: "ctePrecedencePolicy=CORRECTED|EXCEPTION",
        verdict: DefaultOnly { triggers: "with", remedy: UNSET },
    },
    SettingRow {
        prefix: "spark.sql.legacy.",
        keys: "setopsPrecedence.enabled=false",
        verdict: DefaultOnly { triggers: "intersect", remedy: UNSET },
    },
    SettingRow {
        prefix: "spark.sql.legacy.",
        keys: "negativeIndexInArrayInsert=false",
        verdict: DefaultOnly { triggers: "array_insert", remedy: UNSET },
    },
    SettingRow { prefix: "spark.sql.", keys: "cteRecursionLevelLimit=100 cteRecursionRowLimit", verdict: Honoured },
    SettingRow {
        prefix: "spark.sql.",
        keys: "optimizer.disableHints",
        verdict: Warned("remove the hints from the query"),
    },
    SettingRow {
        prefix: "spark.sql.",
        keys: "chunkBase64String.enabled=true",
        verdict: DefaultOnly { triggers: "base64", remedy: UNSET },
    },
    SettingRow {
        prefix: "spark.sql.",
        keys: "groupByAliases=true groupByOrdinal=true retainGroupColumns=true",
        verdict: DefaultOnly { triggers: "group", remedy: UNSET },
    },
    SettingRow {
        prefix: "spark.sql.",
        keys: "orderByOrdinal=true",
        verdict: DefaultOnly { triggers: "order sort", remedy: UNSET },
    },
    SettingRow {
        prefix: "spark.databricks.delta.",
        keys: "*",
        verdict: DefaultOnly { triggers: WRITES, remedy: UNSET },
    },
    SettingRow {
        prefix: "spark.sql.",
        keys: "legacy.* ansi.* catalog.spark_catalog.defaultDatabase=default \
               execution.pythonUDF.pandas.preferIntExtensionDtype=false ansi.doubleQuotedIdentifiers=false \
               ansi.relationPrecedence=false assumeAnsiFalseIfNotPersisted.enabled=true binaryOutputStyle \
               charAsVarchar=false decimalOperations.allowPrecisionLoss=true defaultCatalog=spark_catalog defaultPath \
               enforceTypeCoercionBeforeUnionDeduplication.enabled=true fileSource.insert.enforceNotNull=false \
               files.archive.reader.enabled=false files.ignoredPathSegmentRegex=^[._] \
               files.supportSecondOffsetFormat=true function.concatBinaryAsString=false \
               function.eltOutputAsString=false function.protobufExtensions.enabled=false \
               functionResolution.sessionOrder=second generatedColumn.allowNullableIngest.enabled=true \
               globalTempDatabase=global_temp icu.caseMappings.enabled=true insertNestedTypeCoercion.enabled=false \
               jsonGenerator.writeNullIfWithDefaultValue=true lateralColumnAlias.enableImplicitResolution=true \
               listagg.allowDistinctCastWithOrder.enabled=true mergeNestedTypeCoercion.enabled=false \
               parquet.ignoreVariantAnnotation=false parquet.reader.respectUnknownTypeAnnotation.enabled=false \
               parquet.variant.annotateLogicalType.enabled=true parser.escapedStringLiterals=false \
               parser.quotedRegexColumnNames=false parser.singleCharacterPipeOperator.enabled=true path.enabled=false \
               preserveCharVarcharTypeInfo=false prioritizeOrdinalResolutionInSort.enabled=true \
               readSideCharPadding=true restrictedMode.enabled=false \
               runCollationTypeCastsBeforeAliasAssignment.enabled=true stableDerivedColumnAlias.enabled=false \
               timeTravel.atSyntax.enabled=true timeTravelTimestampKey=timestampAsOf timeTravelVersionKey=versionAsOf \
               timestampNanosTypes.enabled=false timestampType=TIMESTAMP_LTZ",
        verdict: DefaultOnly { triggers: EVERY_STATEMENT, remedy: UNSET },
    },
    SettingRow {
        prefix: "spark.sql.legacy.",
        keys: "addSingleFileInAddFile=false bangEqualsNot=false blockCreateTempTableUsingProvider=false \
               bucketedTableScan.outputOrdering=false castComplexTypesToString.enabled=false \
               collationAwareHashFunctions=false \
               createEmptyCollectionUsingStringType=false cteDuplicateAttributeNames=false \
               dataFrameWriterV2IgnorePathOption=false dataset.nameNonStructGroupingKeyAsValue=false \
               disableMapKeyNormalization=false doLooseUpcast=false \
               duplicateBetweenInput=false earlyEvalCurrentTime=false emptyCurrentDBInCli=false \
               execution.pandas.groupedMap.assignColumnsByName=true \
               execution.pythonUDF.pandas.conversion.enabled=false \
               execution.pythonUDTF.pandas.conversion.enabled=false exponentLiteralAsDecimal.enabled=false \
               extraOptionsBehavior.enabled=false followThreeValuedLogicInArrayExists=true \
               fromDayTimeString.enabled=false groupingIdWithAppendedUserGroupBy=false \
               histogramNumericPropagateInputType=true identifierClause=false inSubqueryNullability=false \
               inlineCTEInCommands=false integerGroupingId=false interval.enabled=false javaCharsets=false \
               jdbc.timeMapping.enabled=false keepCommandOutputSchema=false keepPartitionSpecAsStringLiteral=false \
               literal.pickMinimumPrecision=true lpadRpadAlwaysReturnString=false noCharPaddingInPredicate=false \
               notReserveProperties=false nullInEmptyListBehavior observeMetricsAggregateAllAttempts=false \
               parameterSubstitution.constantsOnly=false parquet.returnNullStructIfAllFieldsMissing=false \
               parseNullPartitionSpecAsStringLiteral=false parseQueryWithoutEof=false \
               parser.havingWithoutGroupByAsWhere=false pathOptionBehavior.enabled=false \
               percentileDiscCalculation=false persistentCatalogFirst=false postgres.datetimeMapping.enabled=false \
               raiseErrorWithoutErrorClass=false readFileSourceTableCacheIgnoreOptions=false \
               replaceDatabricksSparkAvro.enabled=true respectNullabilityInTextDatasetConversion=false \
               scalarSubqueryAllowGroupByNonEqualityCorrelatedPredicate=false scalarSubqueryCountBugBehavior=false \
               sessionInitWithConfigDefaults=false skipTypeValidationOnAlterPartition=false \
               storeAnalyzedPlanForView=false truncateForEmptyRegexSplit=false \
               typeCoercion.datetimeToString.enabled=false useCurrentConfigsForView=false useLegacyXMLParser=false \
               v1IdentifierNoCatalog=false viewSchemaBindingMode=true viewSchemaCompensation=true",
        verdict: DefaultOnly { triggers: EVERY_STATEMENT, remedy: UNSET },
    },
];
