<solr>
  <solrcloud>
    <str name="host">${solr.host:}</str>
    <int name="hostPort">${jetty.port}</int>
    <str name="hostContext">solr</str>
    <int name="zkClientTimeout">${zkClientTimeout}</int>
  </solrcloud>
  <metrics enabled="false"/>
</solr>
